package precheck

import (
	"fmt"
	"testing"
)

// The rules are those of EnvironmentFile in systemd.exec(5).
func TestParseEnvFile(t *testing.T) {
	for file, want := range map[string]string{
		"# A=1\n; B=2\n\n C = 3 \r\nD=": "map[C:3 D:] []",
		"A=1\nA=2":                      "map[A:2] []",
		`A=a "b" # c`:                   `map[A:a "b" # c] []`,
		"A='a\\\nB=b'\nC=c":             "map[A:a\\\nB=b C:c] []",
		`A="a\"\$\n" `:                  `map[A:a"$\n] []`,
		"A=a,\\\nb\\\\\\x":              `map[A:a,b\x] []`,
		"\ufeffA=1\nexport B=2\nC 3":    "map[] [1 2 3]",
	} {
		variables, ignored, err := ParseEnvFile([]byte(file))
		if got := fmt.Sprint(variables, ignored); got != want || err != nil {
			t.Errorf("%q: got %s, %v, want %s", file, got, err, want)
		}
	}
	for _, file := range []string{"A\x00=\x001\x00", "A=\xe9"} {
		if _, _, err := ParseEnvFile([]byte(file)); err == nil {
			t.Errorf("%q was taken for UTF-8", file)
		}
	}
}
