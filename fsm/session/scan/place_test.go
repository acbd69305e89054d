package scan

import "testing"

const testToken = `s:13:"holdfast_mark";s:16:"0000000000000007";`

func TestPlaces(t *testing.T) {
	for _, test := range []struct{ place, value, want string }{
		{"@php.data", `a:2:{s:4:"data";a:1:{i:0;i:1;}s:1:"m";i:2;}`, `a:2:{s:4:"data";a:2:{i:0;i:1;` + testToken + `}s:1:"m";i:2;}`},
		{"@phpsession.data", `data|a:0:{}m|i:2;`, `data|a:1:{` + testToken + `}m|i:2;`},
		{"@php.vars.@phpsession", `a:1:{s:4:"vars";s:6:"u|i:1;";}`, `a:1:{s:4:"vars";s:44:"u|i:1;holdfast_mark|s:16:"0000000000000007";";}`},
		{"@json.a.b", `{"a":{"b":{}}}`, `{"a":{"b":{"holdfast_mark":"0000000000000007"}}}`},

		// A later reference would name another value.
		{"@php.data", `a:3:{s:4:"data";a:0:{}s:1:"a";a:0:{}s:1:"b";R:3;}`, ""},
		{"@php.data", `a:1:{s:4:"data";O:1:"C":0:{}}`, ""},
		{"@php.data", `a:0:{}`, ""},
		{"@php.vars.@phpsession", `a:1:{s:4:"vars";i:1;}`, ""},
	} {
		path, err := ParsePlace(test.place)
		if got, _ := new(Scanner).WithMark(path, []byte(test.value), 7); err != nil || string(got) != test.want {
			t.Errorf("%s in %s: got %s, %v, want %s", test.place, test.value, got, err, test.want)
		}
	}
	for _, place := range []string{"@json.a|@json.b", "@json.a.@data", "@pickle.a", "@json.a.@json", "data"} {
		if _, err := ParsePlace(place); err == nil {
			t.Errorf("%s is taken for a place", place)
		}
	}
}

// Any value can be searched for ids, and one that takes a mark at a place has it there.
func FuzzPlace(f *testing.F) {
	f.Add("@php.data", []byte(`a:2:{s:4:"data";a:1:{i:0;R:1;}s:1:"m";i:2;}`))
	f.Add("@phpsession.v.@phpsession", []byte(`v|s:6:"u|i:1;";w|s:7:"{"a":1}";`))
	f.Fuzz(func(t *testing.T, place string, value []byte) {
		path, err := ParsePlace(place)
		if err != nil {
			return
		}
		whole, _ := ParsePath(place)
		new(Scanner).IDs(whole, value, func(Leaf) {})
		SearchMarks(value)(func(uint64) bool { return true })
		marked, _ := new(Scanner).WithMark(path, value, 7)
		if marked != nil && new(Scanner).Mark(path, marked).Number != 7 {
			t.Errorf("%q lacks its mark", marked)
		}
	})
}
