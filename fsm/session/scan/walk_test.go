package scan

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func walked(t testing.TB, root, value string) (leaves []string, ok bool) {
	path, err := ParsePath(root)
	if err != nil {
		t.Fatal(err)
	}
	ok = new(Scanner).Walk(path, []byte(value), func(l Leaf) {
		leaves = append(leaves, fmt.Sprintf("%s=%s%s", bytes.Join(l.Steps, []byte(".")), l.Text, map[bool]string{true: "empty"}[l.Empty]))
	})
	slices.Sort(leaves)
	return leaves, ok
}

func TestWalk(t *testing.T) {
	for _, test := range []struct{ root, value, want string }{
		{"@json", `{"a":{"b":1, "c\u0041":"x\n"},"d":[true,null,{"e":""}],"":1,"f":{}}`, "a.b=1 a.cA=x\n d.0= d.1=empty d.2.e=empty"},
		{"@json", `[0,1,2,3,4,5]`, "0=0 1=1 2=2 3=3"},
		{"@json", `7`, "=7"},
		{"@json.a", `{"a":{"b":1},"c":2}`, "b=1"},
		{"@json.a", `{}`, "=empty"},
		{"@json", `{"a":`, "malformed"},
		{"(@msgpack|@json)", `{"a":1}`, "a=1"},
		{"@msgpack", "\x92\xc0\x81\xa1a\x07", "0=empty 1.a=7"},
		{"@php", `a:2:{i:5;s:1:"x";s:1:"a";a:1:{i:0;i:-3;}}`, "5=x a.0=-3"},
		{"@jwt", "e30.eyJzdWIiOiJhZGEifQ.c2ln", "sub=ada"},
	} {
		leaves, ok := walked(t, test.root, test.value)
		if got := strings.Join(leaves, " "); ok && got != test.want || !ok && test.want != "malformed" {
			t.Errorf("%s in %q: got %q, %v, want %q", test.root, test.value, got, ok, test.want)
		}
	}
}

// A list that holds itself three times has a number of paths that grows exponentially.
func TestWalkEndsInCycles(t *testing.T) {
	leaves, ok := walked(t, "@pickle", "\x80\x04]q\x00(K\x07h\x00h\x00h\x00e.")
	if !ok || len(leaves) == 0 || len(leaves) > maxWalkMembers {
		t.Errorf("got %d leaves, %v", len(leaves), ok)
	}
}

// Walk decodes the same values as Find, and finds an id wherever a path of its steps does.
func FuzzWalk(f *testing.F) {
	f.Add(`{"a":{"b":1},"c":["x"]}`)
	f.Add("\x92\xc0\x81\xa1a\x07")
	f.Add(`a:1:{s:1:"a";R:1;}`)
	f.Add("\x80\x04]q\x00(K\x07h\x00e.")
	f.Fuzz(func(t *testing.T, value string) {
		for _, format := range []string{"@json", "@msgpack", "@php", "@phpsession", "@pickle", "@rails", "@gob", "@java", "@jwt"} {
			leaves, ok := walked(t, format, value)
			path, _ := ParsePath(format + ".a")
			found := new(Scanner).Find(path, []byte(value))
			isListed := slices.Contains(leaves, "a="+string(found.User)) || len(value) > maxWalkMembers
			if found.Outcome != Unreadable && !ok || found.Outcome == User && !isListed && format == "@json" {
				t.Errorf("%s: Find gives %v, and Walk %q, %v", format, found, leaves, ok)
			}
		}
	})
}
