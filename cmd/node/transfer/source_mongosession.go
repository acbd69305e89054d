package transfer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"holdfast/internal/keytext"
)

// readMongoSession converts a document of connect-mongo into an item. The document's expiry date takes precedence over
// the cookie's, because connect-mongo's touch updates only the document. If neither has a date, Deadline is 0.
func readMongoSession(document bson.Raw, number int) (Item, error) {
	id, ok := document.Lookup("_id").StringValueOK()
	if !ok {
		return Item{}, &Skip{Name: fmt.Sprintf("document %d", number), Reason: Unreadable, Err: errors.New("its _id is not a string")}
	}
	deadline, err := mongoDeadline(document.Lookup("expires"))
	if err != nil {
		return Item{}, skipKey(id, Unreadable, err)
	}
	text, err := mongoText(document.Lookup("session"))
	if err != nil {
		return Item{}, skipKey(id, Unreadable, err)
	}
	s, err := readSession(id, text)
	if err != nil {
		return Item{}, err
	}
	cookie, _, err := s.expires()
	if err != nil {
		return Item{}, skipKey(id, Unreadable, err)
	}
	return Item{Key: []byte(id), Value: s.encode(), Deadline: cmp.Or(deadline, cookie)}, nil
}

// mongoDeadline converts a BSON date, or the string that JSON.stringify makes of a date, to Unix milliseconds. It
// returns 0 if the value is missing or null.
func mongoDeadline(expires bson.RawValue) (int64, error) {
	if expires.IsZero() || expires.Type == bson.TypeNull {
		return 0, nil
	}
	if at, ok := expires.DateTimeOK(); ok {
		return max(at, 1), nil
	}
	if text, ok := expires.StringValueOK(); ok {
		if at, ok := parseDate(text); ok {
			return at, nil
		}
	}
	return 0, fmt.Errorf("it expires at %s: %s", expires, wantDate)
}

func mongoText(value bson.RawValue) ([]byte, error) {
	if text, ok := value.StringValueOK(); ok {
		return []byte(text), nil
	}
	if _, ok := value.DocumentOK(); !ok {
		return nil, errors.New("no session in it")
	}
	var out bytes.Buffer
	err := writeJSON(&out, value, 0)
	return out.Bytes(), err
}

// maxDepth is MongoDB's limit on the nesting depth of documents.
const maxDepth = 100

// writeJSON writes a BSON value as JSON, as the Node.js driver followed by JSON.stringify would. It returns an error
// for a value that has no JSON form.
func writeJSON(out *bytes.Buffer, value bson.RawValue, depth int) error {
	if depth > maxDepth {
		return errors.New("nested too deep")
	}
	switch value.Type {
	case bson.TypeEmbeddedDocument:
		return writeElements(out, value.Document(), '{', '}', depth)
	case bson.TypeArray:
		return writeElements(out, bson.Raw(value.Array()), '[', ']', depth)
	case bson.TypeString:
		writeString(out, value.StringValue())
	case bson.TypeSymbol:
		writeString(out, value.Symbol())
	case bson.TypeObjectID:
		writeString(out, value.ObjectID().Hex())
	case bson.TypeBoolean:
		out.WriteString(strconv.FormatBool(value.Boolean()))
	case bson.TypeNull, bson.TypeUndefined:
		out.WriteString("null")
	case bson.TypeInt32:
		out.WriteString(strconv.Itoa(int(value.Int32())))
	case bson.TypeInt64:
		out.WriteString(strconv.FormatInt(value.Int64(), 10))
	case bson.TypeDouble:
		writeNumber(out, value.Double())
	case bson.TypeDateTime:
		at := time.UnixMilli(value.DateTime()).UTC()
		if at.Year() < 0 || at.Year() > 9999 {
			return fmt.Errorf("a date in the year %d", at.Year())
		}
		writeString(out, at.Format("2006-01-02T15:04:05.000Z"))
	default:
		return fmt.Errorf("a value of the type %s, which JSON does not have", value.Type)
	}
	return nil
}

func writeElements(out *bytes.Buffer, document bson.Raw, open, end byte, depth int) error {
	elements, err := document.Elements()
	if err != nil {
		return err
	}
	out.WriteByte(open)
	for i, element := range elements {
		if i > 0 {
			out.WriteByte(',')
		}
		if open == '{' {
			writeString(out, element.Key())
			out.WriteByte(':')
		}
		if err := writeJSON(out, element.Value(), depth+1); err != nil {
			return fmt.Errorf("%s: %w", keytext.Words(element.Key()), err)
		}
	}
	out.WriteByte(end)
	return nil
}

func writeNumber(out *bytes.Buffer, number float64) {
	switch {
	case math.IsNaN(number) || math.IsInf(number, 0):
		out.WriteString("null")
	case number == 0:
		out.WriteByte('0') // JSON.stringify also writes -0 as 0
	default:
		text, err := json.Marshal(number) // Go formats numbers as ECMAScript does
		if err != nil {
			panic(err) // cannot happen: the number is finite
		}
		out.Write(text)
	}
}
