package cli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cluster/storage"
	"holdfast/cmd/node/internal/console"
	"holdfast/cmd/node/internal/flagvalue"
)

// normalize validates a flag's value and returns it in the form that kong decodes. The flag's type and placeholder
// decide the syntax, which is the same on the command line, in a variable and in the settings file. An error never
// repeats the value, which may be a misplaced password.
func normalize(flag *kong.Flag, value string) (string, error) {
	switch {
	case IsCredential(flag):
		return strings.TrimRight(strings.TrimPrefix(value, "\ufeff"), "\r\n"), nil
	case flag.Enum != "":
		return oneOf(flag.EnumSlice(), value)
	case flag.IsBool():
		return oneOf([]string{"yes", "no"}, value)
	case flag.Target.Type() == reflect.TypeFor[time.Duration]():
		d, err := flagvalue.Duration(value)
		return d.String(), err
	case flag.Target.Type() == reflect.TypeFor[Size]():
		return value, new(Size).UnmarshalText([]byte(value))
	case flag.Target.CanInt(), flag.Target.CanUint():
		n, err := strconv.ParseInt(flagvalue.Clean(value), 0, 64)
		underflows := n < 0 && flag.Target.CanUint()
		if err != nil || underflows {
			return "", errors.New("want a whole number, in digits only")
		}
		return strconv.FormatInt(n, 10), nil
	case flag.Group != nil && flag.Group.Key == "Backups" && strings.Contains(flag.PlaceHolder, "://"):
		return CheckLocation(flagvalue.Clean(value), flag.PlaceHolder)
	case flag.PlaceHolder == "", strings.Contains(flag.PlaceHolder, "://"):
		return value, nil // keep verbatim: data such as a key prefix, or a URL that the subcommand parses
	}
	return normalizeText(flag, flagvalue.Clean(value))
}

// otherSetting matches text that does not belong in a plain value: a URL, PEM (also in base64), or a credential setting
// that the value has swallowed because of a missing line end or wrong quotes.
var otherSetting = regexp.MustCompile(`(?i)://|-----BEGIN|^LS0tLS1|\n|requirepass[\s=:]|--(password|secret)\s|(password|secret)=`)

// NoAddress is the value of an agent's --listen that turns its TCP port off.
const NoAddress = "none"

func normalizeText(flag *kong.Flag, value string) (string, error) {
	switch {
	case value == "":
		return "", nil
	case flag.IsSlice() && strings.HasPrefix(flag.PlaceHolder, "HOST"):
		_, err := flagvalue.Addresses([]string{value}, 1) // only validate, since the subcommand knows the real default port
		if errors.Is(err, flagvalue.ErrCredentials) && flag.Name == "nodes" {
			err = fmt.Errorf("%w: set --user, and HOLDFAST_PASSWORD or --password-file", err)
		}
		return value, err
	case flag.PlaceHolder == "HOST:PORT|none" && strings.EqualFold(value, NoAddress):
		return NoAddress, nil
	case flag.PlaceHolder == "HOST:PORT", flag.PlaceHolder == "HOST:PORT|none":
		return flagvalue.Address(value, 0)
	case flag.Name == "console-url":
		return console.ParseURL(value)
	case otherSetting.MatchString(value):
		return "", fmt.Errorf("want one %s, not a URL, the contents of a file or several settings", strings.ToLower(flag.PlaceHolder))
	case IsPath(flag):
		return expandHome(value)
	case flag.Name == "id" && !storage.ValidNodeID(value):
		return "", errors.New("want 1 to 64 letters, digits, '.', '_' or '-'")
	}
	return value, nil
}

// IsCredential reports whether a flag takes a password or a secret.
func IsCredential(flag *kong.Flag) bool {
	return flag.PlaceHolder == "PASSWORD" || flag.PlaceHolder == "SECRET"
}

// IsPath reports whether a flag takes a file or a directory.
func IsPath(flag *kong.Flag) bool { return flag.PlaceHolder == "FILE" || flag.PlaceHolder == "DIR" }

// IsText reports whether a flag is a free-form string, for which kong accepts any value. Such flags are normalized by
// Read, which needs the value as it was typed, while other flags are normalized as kong parses them.
func IsText(flag *kong.Flag) bool { return flag.Target.Kind() == reflect.String && flag.Enum == "" }

func expandHome(path string) (string, error) {
	switch {
	case path == "~" || strings.HasPrefix(path, "~/"):
		home, err := os.UserHomeDir()
		return filepath.Join(home, path[1:]), err
	case path[0] == '~' || path[0] == '$':
		return "", errors.New("only ~/ is expanded, not ~user or a variable: write the whole path")
	}
	return path, nil
}

var synonyms = map[string]string{
	"true": "yes", "on": "yes", "1": "yes", "false": "no", "off": "no", "0": "no",
	"verbose": "debug", "notice": "info", "warning": "warn", // Redis's names for log levels
}

func oneOf(choices []string, value string) (string, error) {
	value = strings.ToLower(flagvalue.Clean(value))
	for _, choice := range choices {
		isSynonym := choice != "" && choice == synonyms[value]
		if strings.ToLower(choice) == value || isSynonym {
			return choice, nil
		}
	}
	return "", errors.New("want one of " + strings.TrimPrefix(strings.Join(choices, ", "), ", "))
}

// normalizing is a kong.Mapper that normalizes a flag's value before the flag's own mapper decodes it.
type normalizing struct {
	kong.Mapper
	flag            *kong.Flag
	besideArguments bool // whether the flag's subcommand also takes positional arguments
}

// IsSwitch reports whether a flag takes yes or no. Given without a value, such a flag means yes.
func IsSwitch(flag *kong.Flag) bool {
	return flag.IsBool() || strings.TrimPrefix(flag.Enum, ",") == "yes,no"
}

// hasValue reports whether next, the token after a yes/no flag, is that flag's value. If the subcommand takes
// positional arguments, a separate 0 or 1 after a boolean flag counts as such an argument, since 0 and 1 are common
// ids.
func (m normalizing) hasValue(next kong.Token) bool {
	if next.Type == kong.FlagValueToken || !m.flag.IsBool() {
		return next.IsValue()
	}
	word := next.String()
	_, err := oneOf([]string{"yes", "no"}, word)
	return err == nil && !(m.besideArguments && (word == "0" || word == "1"))
}

func (m normalizing) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if IsSwitch(m.flag) && !m.hasValue(ctx.Scan.Peek()) {
		return m.Mapper.Decode(ctx.WithScanner(scanValue("yes")), target)
	}
	token, err := ctx.Scan.PopValue("")
	if err != nil {
		return fmt.Errorf("no value; write one that begins with - as --%s=VALUE", m.flag.Name)
	}
	value := token.String()
	if !IsText(m.flag) {
		value, err = normalize(m.flag, value)
		if err != nil {
			return err
		}
	}
	return m.Mapper.Decode(ctx.WithScanner(scanValue(value)), target)
}

// checkedArgument is a kong.Mapper for positional arguments. It refuses, without quoting them, values that a later
// error would quote and that may contain a password: a word that is not among the argument's choices, and a URL in
// place of a file or a node id.
type checkedArgument struct{ kong.Mapper }

func (m checkedArgument) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	word := ctx.Scan.Peek().String()
	switch valid := choices(ctx.Value, ""); {
	case len(valid) > 0 && !slices.Contains(valid, word):
		return errors.New("want " + either(valid))
	case strings.Contains(word, "://"):
		return errors.New("a URL needs its flag before it")
	}
	return m.Mapper.Decode(ctx, target)
}

func scanValue(value string) *kong.Scanner {
	return kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: value})
}

// Size is a flag value in bytes. It prints with a unit, such as "64mb", if it is a multiple of that unit.
type Size int64

func (s Size) String() string {
	for i, suffix := range []string{"gb", "mb", "kb"} {
		if unit := Size(1) << (30 - 10*i); s != 0 && s%unit == 0 {
			return strconv.FormatInt(int64(s/unit), 10) + suffix
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

func (s *Size) UnmarshalText(text []byte) error {
	n, err := flagvalue.Size(string(text))
	*s = Size(n)
	return err
}

// SplitPort splits address into its host and numeric port. name is the flag that the error message mentions.
func SplitPort(name, address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil {
		return "", 0, fmt.Errorf("%s: want host:port", name)
	}
	return host, port, nil
}
