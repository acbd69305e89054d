package flagvalue

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSize(t *testing.T) {
	for value, want := range map[string]int64{
		"0": 0, "010": 10, "100b": 100, "1k": 1000, "1kb": 1024, "2G": 2e9, "2Gi": 2 << 30, "2GiB": 2 << 30, "1.5gb": 3 << 29, ".5M": 5e5,
		" 512 MB\n": 512 << 20, `"1tb"`: 1 << 40, "129e6": 129e6, "1.5e+09": 15e8, "0.1kb": 102,
		"": -1, "-1": -1, "1.000": -1, "1,5gb": -1, "gb": -1, "50%": -1, "1gbb": -1, "9e99": -1, "5000000tb": -1,
	} {
		if got, err := Size(value); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %d, %v, want %d", value, got, err, want)
		}
	}
}

func TestDuration(t *testing.T) {
	const day = 24 * time.Hour
	for value, want := range map[string]time.Duration{
		"0": 0, "86400": day, "0.5": time.Second / 2, "14d": 14 * day, "1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour, "2 Weeks": 14 * day,
		"5 min\n": 5 * time.Minute, "1h 30m": 90 * time.Minute, "30S": 30 * time.Second, "250 MS": time.Second / 4, "10us": 10 * time.Microsecond,
		"": -1, "d": -1, "1M": -1, "1h30": -1, "1 000": -1, "1,5h": -1, "1y": -1, "-5": -1, "99999999d": -1, "50000d50000d": -1,
	} {
		if got, err := Duration(value); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %v, %v, want %v", value, got, err, want)
		}
	}
}

func TestQuantitiesRoundTrip(t *testing.T) {
	for seed := range uint64(300) {
		n := rand.New(rand.NewPCG(seed, 0)).Int64N(40000)
		for unit, bytes := range map[string]int64{"": 1, "K": 1e3, " kb": 1 << 10, "Mi": 1 << 20, "g": 1e9, "GB": 1 << 30} {
			if got, err := Size(fmt.Sprint(n, unit)); err != nil || got != n*bytes {
				t.Fatalf("seed %d: %d%s: got %d, %v", seed, n, unit, got, err)
			}
		}
		want := time.Duration(n) * time.Hour
		for _, value := range []string{want.String(), fmt.Sprint(n * 3600), fmt.Sprintf("%dd %d hours", n/24, n%24)} {
			if got, err := Duration(value); err != nil || got != want {
				t.Fatalf("seed %d: %q: got %v, %v", seed, value, got, err)
			}
		}
	}
}

func TestAddresses(t *testing.T) {
	for list, want := range map[string]string{
		"a, b": "a:7 b:7", "a:1 b;c\n": "a:1 b:7 c:7", "a,,b,": "a:7 b:7", `["a:1", "b"]`: "a:1 b:7", "[a, b]": "a:7 b:7", `"a,b"`: "a:7 b:7",
		`"a","b"`: "a:7 b:7", "[::1]:1,[::2]": "[::1]:1 [::2]:7", "::1": "[::1]:7", "[fe80::1%eth0]": "[fe80::1%eth0]:7",
		"redis://a:1/,TCP://b": "a:1 b:7", "*:1": ":1",
		"redis://:p,w@a": "", "a:pw": "", "a:65536": "", "a 6379": "", "rediss://a": "", "a,password=pw": "", "a:1:2": "",
	} {
		if got, err := Addresses([]string{list}, 7); (err != nil) != (want == "") || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%q: got %q, %v, want %q", list, got, err, want)
		}
	}
	if _, err := Address("a", 0); err == nil {
		t.Error("an address without a port passed although there is no default")
	}
}

func TestURLInTypographicQuotes(t *testing.T) {
	if _, err := ParseURL("“redis://h:1”"); !strings.Contains(fmt.Sprint(err), "typographic quotes") {
		t.Errorf("got %v", err)
	}
}

func TestParseURL(t *testing.T) {
	for value, want := range map[string]URL{
		"h:1":                          {"h:1", false, "", "", -1},
		" 'REDIS://h/'\n":              {"h:6379", false, "", "", -1},
		"redis://:1":                   {"localhost:1", false, "", "", -1},
		"rediss://u:p%40@[::1]:1/2":    {"[::1]:1", true, "u", "p@", 2},
		"redis://[fe80::1%25lo]:1":     {"[fe80::1%lo]:1", false, "", "", -1},
		"redis://h?db=2&family=6":      {"h:6379", false, "", "", 2},
		"redis://pw@h":                 {"h:6379", false, "", "pw", -1},
		"redis://:p#s/s?@@h":           {"h:6379", false, "", "p#s/s?@", -1},
		"redis://:21149#abc@h":         {"h:6379", false, "", "21149#abc", -1},
		"u:50%off@h":                   {"h:6379", false, "u", "50%off", -1},
		"tcp://h?password=a+b&ssl=1":   {"h:6379", true, "", "a+b", -1},
		"redis://h/1?db=2":             {},
		"redis://h/x":                  {},
		"redis://h?password=hun@ter2":  {},
		"redis://u:hunter2":            {},
		"redis://:hunter2%41#@h":       {},
		"redis:/:hunter2@h":            {},
		"http://:hunter2@h":            {},
		"h:6379,password=hunter2":      {},
		"redis://h?password=hunter2#x": {},
		"":                             {},
	} {
		got, err := ParseURL(value)
		if got != want || (err != nil) != (want == URL{}) || strings.Contains(fmt.Sprint(err), "ter2") {
			t.Errorf("%q: got %#v, %v, want %#v", value, got, err, want)
		}
	}
}

func TestAnyPasswordSurvivesAURL(t *testing.T) {
	const alphabet = `xyZ7:/?#[]@!$&'()*+,;=% "\é`
	for seed := range uint64(500) {
		random, password := rand.New(rand.NewPCG(seed, 0)), ""
		for range 1 + random.IntN(12) {
			password += string([]rune(alphabet)[random.IntN(len([]rune(alphabet)))])
		}
		forms := []string{url.UserPassword("u", password).String()}
		if !strings.Contains(password, "%77") {
			forms = append(forms, "u:"+password)
		}
		for _, credentials := range forms {
			got, err := ParseURL("redis://" + credentials + "@h:1/3")
			if err != nil || got != (URL{"h:1", false, "u", password, 3}) || got.String() != "redis://h:1/3" {
				t.Fatalf("seed %d: %q: got %#v, %v", seed, credentials, got, err)
			}
		}
	}
}

func FuzzParseURL(f *testing.F) {
	f.Add("rediss://u:p%40@[::1]:1/2?db=2&password=x")
	f.Fuzz(func(t *testing.T, value string) {
		if u, err := ParseURL(value); err == nil {
			again, err := ParseURL(u.String())
			if u.User, u.Password = "", ""; err != nil || again != u {
				t.Fatalf("%#v is read back as %#v, %v", u, again, err)
			}
		}
		if u, err := ParseURL("redis://:hunter2" + value + "@h"); strings.Contains(fmt.Sprint(u, err), "hunter2") {
			t.Fatalf("the password shows in %v, %v", u, err)
		}
	})
}

func FuzzValues(f *testing.F) {
	for _, value := range []string{"1.5e3gb", "1d 12h", `["a:1", [::1]]`} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if n, _ := Size(value); n < 0 {
			t.Fatalf("size %d", n)
		}
		if d, _ := Duration(value); d < 0 && !strings.Contains(value, "-") {
			t.Fatalf("duration %v", d)
		}
		addresses, _ := Addresses([]string{value}, 7)
		for _, address := range addresses {
			if _, _, err := net.SplitHostPort(address); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestWholeURLIsReadBack(t *testing.T) {
	for _, address := range []string{"a:1", "[fe80::1%eth0]:1"} {
		for db, word := range []string{"", "a b+c", "p@ss:/?#%41", "&password=x", "\xff'\""} {
			want := URL{Address: address, TLS: db%2 == 0, User: word, Password: word, DB: db - 1}
			if got, err := ParseURL(want.Whole()); got != want {
				t.Errorf("%s: got %#v, %v", want.Whole(), got, err)
			}
		}
	}
}
