// A login with the session library that the argument names: scs or gorilla.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/boj/redistore"
	"github.com/gorilla/sessions"
	"github.com/redis/go-redis/v9"
)

func main() {
	handler := map[string]func(string) http.Handler{"scs": withSCS, "gorilla": withGorilla}[os.Args[1]]
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), handler("127.0.0.1:"+os.Getenv("REDIS_PORT"))))
}

func withSCS(address string) http.Handler {
	manager := scs.New()
	manager.Store = goredisstore.New(redis.NewClient(&redis.Options{Addr: address, ReadTimeout: -1}))
	return manager.LoadAndSave(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch ctx := r.Context(); {
		case r.URL.Path == "/logout":
			check(manager.Destroy(ctx))
			fmt.Fprint(w, "goodbye")
		case r.PostFormValue("password") == "secret":
			check(manager.RenewToken(ctx))
			manager.Put(ctx, "userID", r.FormValue("user"))
			fmt.Fprint(w, "welcome")
		case manager.Exists(ctx, "userID"):
			pause(r)
			manager.Put(ctx, "visits", manager.GetInt(ctx, "visits")+1)
			fmt.Fprint(w, manager.GetString(ctx, "userID"), " ", manager.GetInt(ctx, "visits"))
		default:
			fmt.Fprint(w, "please log in")
		}
	}))
}

func withGorilla(address string) http.Handler {
	store, err := redistore.NewRediStore(4, "tcp", address, "", "", []byte("of the tests"))
	check(err)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		session, err := store.Get(r, "session")
		check(err)
		var page string
		switch {
		case r.URL.Path == "/logout":
			session.Options.MaxAge, page = -1, "goodbye"
		case r.PostFormValue("password") == "secret":
			session.Values["user_id"], session.Values["visits"], page = r.FormValue("user"), 0, "welcome"
		case session.Values["user_id"] != nil:
			pause(r)
			session.Values["visits"] = session.Values["visits"].(int) + 1
			page = fmt.Sprint(session.Values["user_id"], " ", session.Values["visits"])
		default:
			fmt.Fprint(w, "please log in")
			return
		}
		check(sessions.Save(r, w))
		fmt.Fprint(w, page)
	})
}

func pause(r *http.Request) {
	if r.FormValue("slow") != "" {
		response, err := http.Get(os.Getenv("GATE"))
		check(err)
		response.Body.Close()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
