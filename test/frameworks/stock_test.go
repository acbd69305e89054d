//go:build long

package frameworks

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// comparison is a recipe that TestRecipesBesideStock runs.
type comparison struct {
	recipe
	acts  bool   // it has the page /act
	pages []move // beyond the moves that all applications get
}

func comparisons() []comparison {
	cached := []move{get("/cached?word=x")}
	symfonyWithOptions := `SESSION_URL="$(cut -d= -f2- settings.env)&prefix=shop:&ttl=900" ` + installed + php + "index.php"
	return []comparison{
		{recipe: recipeNamed("Express")},
		{recipe: recipeNamed("Laravel"), acts: true, pages: cached},
		{recipe: recipeNamed("Symfony"), acts: true},
		{recipe: recipe{name: "Symfony, prefix and ttl", run: symfonyWithOptions, needs: "symfony"}},
		{recipe: withLocalCache("Django"), acts: true, pages: cached},
		{recipe: recipeNamed("Django, async")},
		{recipe: recipeNamed("Flask"), pages: cached},
		{recipe: withLocalCache("Rails"), acts: true, pages: cached},
		{recipe: recipeNamed("Spring Boot"), acts: true, pages: cached},
		{recipe: recipeNamed("Go")},
		{recipe: recipeNamed("ASP.NET Core"), acts: true},
		{recipe: recipeNamed("Fastify"), pages: []move{post("/cut", nil)}},
		{recipe: recipeNamed("Koa")},
		{recipe: recipeNamed("Better Auth")},
		{recipe: recipeNamed("Auth.js"), pages: []move{get("/?throw"), post("/logout?throw", nil)}},
		{recipe: recipeNamed("gorilla")},
		{recipe: recipeNamed("aiohttp")},
	}
}

// withLocalCache returns an application whose cache is in its own memory, where the recipe must leave it.
func withLocalCache(name string) recipe {
	r := recipeNamed(name)
	r.run = "LOCAL_CACHE=1 " + r.run
	return r
}

// stockForm returns the application with its framework's own store.
func (c comparison) stockForm() recipe {
	r := c.recipe
	r.requiredOnly = true
	if r.name == "Fastify" {
		r.name = "Fastify, session 11.1" // the last version that uses connect-redis as it is
	}
	return r
}

// While the store works, an application behaves with its whole recipe at Holdfast as with its framework's own store at
// redis-server. Both get the same generated moves, and must give the same responses and store the same keys.
func TestRecipesBesideStock(t *testing.T) {
	const sequences, length = 25, 10
	d := deploy(t)
	redis := suite.StartRedis(t)
	for _, c := range comparisons() {
		t.Run(c.name, func(t *testing.T) {
			stock := newObserver(t, c.stockForm().start(t, redis.Addr, 1), redis)
			whole := newObserver(t, c.start(t, d.agent.Addr, 1), d.operator)
			if c.acts {
				checkActPage(t, stock)
			}
			random := dice{rand.New(rand.NewPCG(need.Seed(t), 0))}
			for range sequences {
				compareMoves(t, stock, whole, c.generate(random, length))
			}
		})
	}
}

// checkActPage checks that /act works, because two broken pages would compare as equal.
func checkActPage(t *testing.T, o *observer) {
	o.reset()
	o.request("GET", "/act?before=write&after=&status=200", nil)
	seen := strings.Join(o.request("GET", "/act?before=cookie,read&after=large&status=403", nil), "\n")
	if !regexp.MustCompile(`(?s)^403.*body "\w*x\.\.\..*cookie theme=`).MatchString(seen) {
		t.Fatalf("/act answers\n%s", seen)
	}
}

// compareMoves reports the first of some moves after which the two forms differ.
func compareMoves(t *testing.T, stock, whole *observer, moves []move) {
	stock.reset()
	whole.reset()
	var history []string
	for _, m := range moves {
		history = append(history, m.name)
		want := append(m.run(stock), stock.keys()...)
		got := append(m.run(whole), whole.keys()...)
		if !slices.Equal(got, want) {
			t.Errorf("after\n\t%s\nthe recipe has\n\t%s\nand the stock store\n\t%s",
				strings.Join(history, "\n\t"), strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
			return
		}
	}
}

// move is a request, or an event between two requests. It returns what the browser has seen.
type move struct {
	name string
	run  func(*observer) []string
}

func get(path string) move {
	return move{"GET " + path, func(o *observer) []string { return o.request("GET", path, nil) }}
}

func post(path string, form url.Values) move {
	return move{"POST " + path + " " + form.Encode(), func(o *observer) []string { return o.request("POST", path, form) }}
}

func event(name string, happen func(*observer)) move {
	return move{name, func(o *observer) []string {
		happen(o)
		return nil
	}}
}

// generate returns a sequence of moves. The last ones show what the session holds.
func (c comparison) generate(random dice, length int) (moves []move) {
	login := post("/", suite.Credentials())
	unset := post("/unset", url.Values{"word": {"goodbye"}})
	if c.shared {
		unset = post("/logout", url.Values{"way": {"unset"}})
	}
	mishaps := []move{
		event("the sessions expire", (*observer).flush),
		event("the cookies become unknown", (*observer).forgeCookies),
		event("the stored values become garbage", func(o *observer) { o.corrupt(func(string) string { return "garbage1" }) }),
		// Eight bytes keep the base64 of ASP.NET Core's stand-in valid.
		event("the stored values lose their ends", func(o *observer) { o.corrupt(func(v string) string { return v[:min(len(v), 8)] }) }),
	}
	others := append([]move{login, login, get("/"), get("/"), post("/logout", nil), unset, get("/missing")}, c.pages...)
	for range length {
		switch {
		case random.oneIn(10):
			moves = append(moves, pick(random, mishaps...))
		case c.acts && random.oneIn(2):
			moves = append(moves, actPage(random))
		default:
			moves = append(moves, pick(random, others...))
		}
	}
	moves = append(moves, get("/"))
	if c.acts {
		moves = append(moves, get("/act?before=read&after=&status=200"))
	}
	return moves
}

// actPage generates a request for /act. That page runs the steps in before, and answers with a status. If there are steps in
// after, it streams its response, and runs them when the body has begun.
//
//	read, write  show the session's note, or append to it
//	cookie       sets a cookie of the application's own
//	large        adds 300 kB to the body
//	throw        throws an exception; database and redis throw those of a query, and of the application's own use of Redis
func actPage(random dice) move {
	var before, after []string
	for _, step := range []string{"cookie", "read", "write"} {
		if random.oneIn(2) {
			before = append(before, step)
		}
	}
	before = append(before, pick(random, "", "", "", "large", "throw", "database", "redis"))
	if random.oneIn(3) {
		after = []string{pick(random, "read", "write", "write", "large"), pick(random, "read", "read", "throw")}
	}
	status := pick(random, 200, 200, 403, 500, 503)
	return get(fmt.Sprintf("/act?before=%s&after=%s&status=%d", strings.Trim(strings.Join(before, ","), ","), strings.Join(after, ","), status))
}

type dice struct{ *rand.Rand }

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }
