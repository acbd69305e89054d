// A login with the session library that the argument names: scs or gorilla.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/alexedwards/scs/goredisstore"
	"github.com/alexedwards/scs/v2"
	"github.com/boj/redistore"
	redigo "github.com/gomodule/redigo/redis"
	"github.com/gorilla/sessions"
	"github.com/redis/go-redis/v9"

	"holdfast/examples/gorilla"
)

func main() {
	handler := map[string]func(string) http.Handler{"scs": withSCS, "gorilla": withGorilla}[os.Args[1]]
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), withErrorPage(handler("127.0.0.1:"+os.Getenv("REDIS_PORT")))))
}

func withSCS(address string) http.Handler {
	manager := scs.New()
	client := redis.NewClient(&redis.Options{Addr: address, ReadTimeout: -1})
	manager.Store = goredisstore.New(client)
	if prefix := os.Getenv("KEY_PREFIX"); prefix != "" {
		manager.Store = goredisstore.NewWithPrefix(client, prefix)
	}
	renew := func(r *http.Request) {
		pause(r)
		check(manager.RenewToken(r.Context()))
	}
	return manager.LoadAndSave(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch ctx, way := r.Context(), r.FormValue("way"); {
		case r.URL.Path == "/logout":
			if way == "" {
				check(manager.Destroy(ctx))
			} else if way == "regenerate" {
				check(manager.RenewToken(ctx))
			}
			manager.Remove(ctx, "userID")
			if word := r.FormValue("word"); word != "" {
				manager.Put(ctx, "message", word)
			}
			fmt.Fprint(w, "goodbye")
		case r.URL.Path == "/page":
			fmt.Fprintf(w, "%s;%s;%s", manager.GetString(ctx, "userID"), manager.GetString(ctx, "cart"), manager.PopString(ctx, "message"))
		case r.URL.Path == "/note":
			manager.Put(ctx, r.FormValue("name"), noted(r, manager.GetString(ctx, "cart")))
			fmt.Fprint(w, "noted")
		case r.URL.Path == "/switch":
			manager.Put(ctx, "userID", r.FormValue("user"))
			fmt.Fprint(w, "switched")
		case r.URL.Path == "/impersonate":
			renew(r) // as scs asks at each change of privilege
			manager.Put(ctx, "impersonatorID", manager.GetString(ctx, "userID"))
			manager.Put(ctx, "userID", r.FormValue("user"))
			fmt.Fprint(w, "switched")
		case r.URL.Path == "/return" && manager.Exists(ctx, "impersonatorID"):
			renew(r)
			manager.Put(ctx, "userID", manager.PopString(ctx, "impersonatorID"))
			fmt.Fprint(w, "switched")
		case r.URL.Path == "/renew":
			renew(r)
			fmt.Fprint(w, "renewed")
		case r.PostFormValue("password") == "secret":
			if way != "keep" {
				check(manager.RenewToken(ctx))
			}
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
	key := []byte("of the tests")
	store, err := redistore.NewRediStore(50, "tcp", address, "", "", key)
	if err != nil {
		log.Fatal(err)
	}
	pool := store.Pool
	pool.MaxActive = 50
	pool.Wait = true
	store.Pool = &redigo.Pool{Dial: func() (redigo.Conn, error) { // redistore itself would wait without a limit
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		return pool.GetContext(ctx)
	}}
	if prefix := os.Getenv("KEY_PREFIX"); prefix != "" {
		store.SetKeyPrefix(prefix)
	}
	_, isRequiredOnly := os.LookupEnv("REQUIRED_ONLY")
	if !isRequiredOnly {
		store.SetSerializer(gorilla.Serializer{SessionSerializer: redistore.GobSerializer{}})
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		session, err := store.Get(r, "session")
		if !isRequiredOnly && gorilla.StoreFailed(err) {
			panic(err)
		}
		var page string
		text := func(name string) string {
			value, _ := session.Values[name].(string)
			return value
		}
		switch way := r.FormValue("way"); {
		case r.URL.Path == "/logout" && way == "unset":
			delete(session.Values, "user_id")
			session.Values["message"], page = r.FormValue("word"), "goodbye"
		case r.URL.Path == "/logout":
			session.Options.MaxAge, page = -1, "goodbye"
		case r.URL.Path == "/page":
			page = text("user_id") + ";" + text("cart") + ";" + text("message")
			delete(session.Values, "message")
		case r.URL.Path == "/note":
			session.Values[r.FormValue("name")], page = noted(r, text("cart")), "noted"
		case r.URL.Path == "/switch":
			session.Values["user_id"], page = r.FormValue("user"), "switched"
		case r.URL.Path == "/impersonate":
			pause(r)
			session.Values["impersonator_id"] = text("user_id")
			session.Values["user_id"], page = r.FormValue("user"), "switched"
		case r.URL.Path == "/return" && text("impersonator_id") != "":
			pause(r)
			session.Values["user_id"], page = text("impersonator_id"), "switched"
			delete(session.Values, "impersonator_id")
		case r.PostFormValue("password") == "secret":
			if way == "clear" {
				clear(session.Values)
			}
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

// noted returns the new value of the entry that a request for /note names.
func noted(r *http.Request, cart string) string {
	pause(r)
	if r.FormValue("name") == "cart" {
		return cart + r.FormValue("word")
	}
	return r.FormValue("word")
}

func pause(r *http.Request) {
	if r.FormValue("slow") != "" {
		response, err := http.Get(os.Getenv("GATE"))
		check(err)
		response.Body.Close()
	}
}

// check fails the page, or the program's start.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// withErrorPage answers a panic with status 500.
func withErrorPage(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if failure := recover(); failure != nil {
				http.Error(w, fmt.Sprint(failure), http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	})
}
