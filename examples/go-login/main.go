// Go-login is an example of a web login with Go's net/http that keeps its sessions in Holdfast. docker-compose.yml runs
// it beside an agent.
package main

import (
	"cmp"
	"fmt"
	"html"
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
		Addr:        cmp.Or(os.Getenv("AGENT_ADDRESS"), "127.0.0.1:6379"), // the address may also be the path of the agent's Unix socket
		ReadTimeout: 12 * time.Second,
		PoolTimeout: time.Minute,
		MaxRetries:  -1,
	}))

	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		user := sessions.GetString(r.Context(), "user")
		if user == "" {
			fmt.Fprint(w, `<!doctype html><form method="post"><input name="user" placeholder="Your name" required> <button>Log in</button></form>`)
			return
		}
		visits := sessions.GetInt(r.Context(), "visits") + 1
		sessions.Put(r.Context(), "visits", visits)
		fmt.Fprintf(w, "<!doctype html><h1>Hello %s</h1><p>Visits since you logged in: <b>%d</b></p>", html.EscapeString(user), visits)
	})
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.RenewToken(r.Context()); err != nil { // issue a new session token, so that nobody is logged in with the old one
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		sessions.Put(r.Context(), "user", r.FormValue("user"))
		sessions.Put(r.Context(), "visits", 0)
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})
	log.Fatal(http.ListenAndServe(":3000", sessions.LoadAndSave(mux)))
}
