// A login with Go's net/http.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/redis/go-redis/v9"
)

func main() {
	sessions := scs.New()
	sessions.Store = goredisstore.New(redis.NewClient(&redis.Options{
		Addr:        "127.0.0.1:6379",
		ReadTimeout: 12 * time.Second,
		PoolTimeout: time.Minute,
		MaxRetries:  -1,
	}))

	mux := http.NewServeMux()
	mux.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.RenewToken(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		sessions.Put(r.Context(), "user", r.FormValue("user"))
		sessions.Put(r.Context(), "visits", 0)
		fmt.Fprint(w, "welcome")
	})
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		user := sessions.GetString(r.Context(), "user")
		if user == "" {
			fmt.Fprint(w, "please log in")
			return
		}
		visits := sessions.GetInt(r.Context(), "visits") + 1
		sessions.Put(r.Context(), "visits", visits)
		fmt.Fprint(w, user, " ", visits)
	})
	mux.HandleFunc("POST /logout", func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.Destroy(r.Context()); err != nil {
			http.Error(w, "The logout was not saved.", http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "goodbye")
	})
	mux.HandleFunc("POST /unset", func(w http.ResponseWriter, r *http.Request) {
		sessions.Remove(r.Context(), "user")
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})
	handler := sessions.LoadAndSave(mux)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), handler))
}
