//go:build long

package compat

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// The Twitter clone runs with two instances. Each has its own agent. People sign up, follow and post at
// both. One node after the other is killed: no post is lost or there twice.
func TestTwitter(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	here := startExample(t, "twitter", suite.StartAgent(t, c, 1))
	there := startExample(t, "twitter", suite.StartAgent(t, c, 2))
	suite.NewBrowser(t).Sees(here, "Nothing yet. Sign up", "Nobody yet.")

	ada, grace := suite.NewBrowser(t), suite.NewBrowser(t)
	ada.Submit(there+"/signup", "name=ada&password=lovelace", http.StatusOK)
	ada.Submit(here+"/signup", "name=ada&password=another+one", http.StatusBadRequest) // the name is taken
	ada.Submit(here+"/signup", "name=<b>&password=lovelace", http.StatusBadRequest)
	ada.Submit(here+"/signup", "name=mary&password=short", http.StatusBadRequest)
	grace.Submit(here+"/signup", "name=grace&password=murray+hopper", http.StatusOK)
	grace.Submit(there+"/signout", "", http.StatusOK)
	grace.Submit(here+"/posts", "text=nobody", http.StatusOK) // redirected to the first page
	grace.Submit(there+"/signin", "name=grace&password=wrong", http.StatusUnauthorized)
	grace.Submit(there+"/signin", "name=nobody&password=wrong", http.StatusUnauthorized)
	grace.Submit(there+"/signin", "name=grace&password=murray+hopper", http.StatusOK)
	suite.NewBrowser(t).Sees(here, `<a href="/users/ada">ada</a></li>`, `<a href="/users/grace">grace</a></li>`)

	grace.Submit(here+"/users/ada/follow", "", http.StatusOK)
	grace.Submit(here+"/users/nobody/follow", "", http.StatusNotFound)
	grace.Sees(there+"/users/ada", "Unfollow", "<dt>followers</dt><dd>1</dd>", "ada has not posted yet.")
	ada.Submit(here+"/posts", "text=", http.StatusBadRequest)
	ada.Submit(here+"/posts", "text="+strings.Repeat("x", 281), http.StatusBadRequest)
	ada.Submit(here+"/posts", "text="+url.QueryEscape("<script>alert(1)</script> & 'ä'"), http.StatusOK)
	grace.Sees(there, "&lt;script&gt;alert(1)&lt;/script&gt; &amp; &#39;ä&#39;")

	posts := 0 // a page shows the last 50
	killEach(t, c, func() {
		ada.Submit([]string{here, there}[posts%2]+"/posts", fmt.Sprintf("text=post+number+%d.", posts), http.StatusOK)
		grace.Sees([]string{there, here}[posts%2], fmt.Sprintf("post number %d.", posts))
		posts++
	})
	for _, page := range []string{"/", "/latest", "/users/ada"} {
		body := grace.Page(there + page)
		for i := range posts {
			if n := strings.Count(body, fmt.Sprintf("post number %d.", i)); n != 1 {
				t.Errorf("%s has post %d %d times", page, i, n)
			}
			if i > 0 && strings.Index(body, fmt.Sprintf("number %d.", i)) > strings.Index(body, fmt.Sprintf("number %d.", i-1)) {
				t.Errorf("%s has post %d below the one before", page, i)
			}
		}
	}
	grace.Sees(here+"/users/ada", fmt.Sprintf("<dt>posts</dt><dd>%d</dd>", posts+1))

	grace.Submit(there+"/users/ada/unfollow", "", http.StatusOK)
	ada.Submit(there+"/posts", "text=to+nobody", http.StatusOK)
	if strings.Contains(grace.Page(here), "to nobody") {
		t.Error("grace still follows ada")
	}
	grace.Sees(here+"/users/ada", "<dt>followers</dt><dd>0</dd>", "to nobody")
	suite.Agree(t, c)
}
