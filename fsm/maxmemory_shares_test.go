package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestNamespaceOf(t *testing.T) {
	for key, want := range map[string]string{
		"blog:1":                      "blog:",
		"v2Cache:1":                   "v2Cache:",
		"PHPREDIS_SESSION:1":          "PHPREDIS_SESSION:",
		"laravel_database_cache:page": "laravel_database_cache:",
		"myapp2024:sess:1":            "myapp2024:",
		"k8s-prod:1":                  "k8s-prod:",
		"MyShopApp:1":                 "MyShopApp:",
		"i18n:de":                     "i18n:",
		"plain":                       "",
	} {
		if got := namespaceOf(key); got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
}

// Some of these ids have no digit, and a sample of 10,000 keys would find them.
func TestSessionIDIsNoNamespace(t *testing.T) {
	const lower, upper, digits = "abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "0123456789"
	random := rand.New(rand.NewPCG(1, 2))
	for _, alphabet := range []string{lower + "012345", lower + upper + digits, lower + upper + digits + "-_", "abcdef" + digits} {
		for range auditedKeys {
			id := make([]byte, 22)
			for i := range id {
				id[i] = alphabet[random.IntN(len(alphabet))]
			}
			if got := namespaceOf(string(id) + ":cart"); got != "" {
				t.Fatalf("the id %s is shown as %q", id, got)
			}
		}
	}
}

func BenchmarkMemoryShares(b *testing.B) {
	m := newVersioned(LatestVersion)
	for i := range 1_000_000 {
		m.do(fmt.Sprintf("SET|app%d:%d|v", i%5, i))
	}
	for b.Loop() {
		m.MemoryShares()
	}
}
