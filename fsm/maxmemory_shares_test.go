package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/internal/keytext"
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
		"кэш:1":                       "кэш:",
		"Größe:1":                     "Größe:",
		"缓存:1":                        "缓存:",
		"نشانی\u200cها:1":             "نشانی\u200cها:",
		"\xff\xfe:1":                  "",
		"a\u202eb:1":                  "",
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

// The sample has a tenth of the keys, and so would miss most large ones.
func TestLargeKeysAreNamed(t *testing.T) {
	m := newVersioned(LatestVersion)
	for i := range 100_000 {
		m.do(fmt.Sprintf("SET|small:%d|v", i))
	}
	id := strings.Repeat("aB3", 11)
	want := map[MemoryShare]int{}
	for key, share := range map[string]MemoryShare{
		"queue:mail": {Kind: OtherKeys, Prefix: "queue:"},
		"jobs":       {Kind: SingleKey, Prefix: "jobs"},
		id:           {Kind: SingleKey, Prefix: keytext.Of(id)},
	} {
		before := m.usedMemory()
		for range 400 { // the list grows in place
			m.do("RPUSH|" + key + "|" + strings.Repeat("x", 10_000))
		}
		want[share] = m.usedMemory() - before
	}
	for name, machine := range map[string]*Machine{"written": m.Machine, "restored": restoredFrom(t, m.Machine)} {
		got := map[MemoryShare]int{}
		for _, share := range machine.MemoryShares() {
			got[MemoryShare{Kind: share.Kind, Prefix: share.Prefix}] = int(share.Bytes)
		}
		for share, bytes := range want {
			if miss := got[share] - bytes; max(miss, -miss) > bytes/10 || got[MemoryShare{Kind: OtherKeys, Prefix: "small:"}] == 0 {
				t.Errorf("%s: %+v has %d bytes, want about %d, in %v", name, share, got[share], bytes, got)
			}
		}
	}
	m.do("LTRIM|jobs|0|0;RENAME|queue:mail|other;SET|other|small;DEL|" + id)
	if large := m.dbs[0].keys.large; len(large) != 0 {
		t.Errorf("no key is large any more, but these hashes are kept: %v", large)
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
