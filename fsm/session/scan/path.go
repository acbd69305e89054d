package scan

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	maxPathBytes    = 512
	maxAlternatives = 16
	maxStages       = 4
)

type format uint8

const (
	formatText format = iota
	formatJSON
	formatPHP
	formatPHPSession
	formatPickle
	formatMsgpack
	formatMarshal
	formatRails
	formatGob
	formatJava
	formatJWT // needs cluster version 7
)

var formatNames = []string{"text", "json", "php", "phpsession", "pickle", "msgpack", "marshal", "rails", "gob", "java", "jwt"}

// envelopeStep, after an @, marks the map that holds the application's entries. It needs cluster version 8.
const envelopeStep = "data"

// Path says where a session value names its user: see ParsePath. It is immutable.
type Path struct {
	text         string
	alternatives [][]stage
	roots        []root // the distinct roots of the alternatives, where a fencing token can be stored
	hasEnvelope  bool
}

// stage is one part of a path: it decodes a string in one format, and follows its steps into the result.
type stage struct {
	format format
	steps  []step
}

type step struct {
	name     string
	index    int  // name parsed as a list index, or -1 if it is not one
	wildcard bool // name ended in *, and matches any key that begins with it
	decode   bool // name began with @, and is a format or envelopeStep; used only while parsing
}

func (s *step) matches(key []byte) bool {
	if s.wildcard && len(key) > len(s.name) {
		key = key[:len(s.name)]
	}
	return string(key) == s.name
}

// ParsePath compiles a path: steps separated by dots, the first of which is a format.
//
//	@json      decode the value, or the string reached so far, as text, json, php (serialize),
//	           phpsession (php or php_serialize), pickle, msgpack, marshal, rails (Marshal in any
//	           cache envelope, or none), gob, java or jwt (the claims, unverified)
//	@data      the map reached so far holds the application's entries, and so the fencing token;
//	           once per alternative, in its first format, which must be json or msgpack
//	user       a key, property or field; digits are also a list index
//	[a.b]      a name with punctuation; the dot before it is optional, as in key[0][0]
//	login_*    the last key that begins with login_
//	(a.b|c)    alternatives; the parentheses are optional around a whole path
//
// A backslash makes the next byte literal.
func ParsePath(text string) (Path, error) { return Dialect{}.ParsePath(text) }

// ParsePathWithoutJWT is ParsePath as it is before cluster version 7, in which @jwt and @data are unknown formats.
func ParsePathWithoutJWT(text string) (Path, error) {
	return Dialect{NoJWT: true, NoEnvelopes: true}.ParsePath(text)
}

// ParsePath is the function ParsePath, limited to the forms that the dialect has.
func (d Dialect) ParsePath(text string) (Path, error) {
	if len(text) > maxPathBytes {
		return Path{}, fmt.Errorf("path is longer than %d bytes", maxPathBytes)
	}
	p := pathParser{text: text}
	alternatives := p.choice()
	if p.at < len(text) {
		p.fail(fmt.Sprintf("unexpected %q", text[p.at]))
	}
	path := Path{text: text}
	for _, steps := range alternatives {
		if p.err == nil {
			var stages []stage
			var envelope int
			stages, envelope, p.err = d.stagesOf(steps)
			path.alternatives = append(path.alternatives, stages)
			path.roots = withRootOf(stages, envelope, path.roots)
			path.hasEnvelope = path.hasEnvelope || envelope != noEnvelope
		}
	}
	if p.err != nil {
		return Path{}, fmt.Errorf("path %q: %w", text, p.err)
	}
	return path, nil
}

// String returns the text that the path was parsed from.
func (p Path) String() string { return p.text }

// ReadsJWT reports whether any alternative of the path has the format @jwt.
func (p Path) ReadsJWT() bool { return slices.ContainsFunc(p.alternatives, hasJWT) }

// HasEnvelope reports whether any alternative of the path has the step @data.
func (p Path) HasEnvelope() bool { return p.hasEnvelope }

func hasJWT(stages []stage) bool {
	return slices.ContainsFunc(stages, func(s stage) bool { return s.format == formatJWT })
}

const noEnvelope = -1

// stagesOf groups the steps of one alternative into stages. envelope is the number of the first stage's steps that
// precede @data, or noEnvelope.
func (d Dialect) stagesOf(steps []step) (stages []stage, envelope int, err error) {
	formats := formatNames
	if d.NoJWT {
		formats = formats[:formatJWT]
	}
	envelope = noEnvelope
	for _, step := range steps {
		isEnvelope := step.decode && step.name == envelopeStep && !step.wildcard && !d.NoEnvelopes
		switch last := len(stages) - 1; {
		case last >= 0 && stages[last].format == formatText:
			err = errors.New("no step can follow @text")
		case step.decode && !isEnvelope:
			f := slices.Index(formats, step.name)
			if f < 0 || step.wildcard {
				err = fmt.Errorf("unknown format %q: use one of %s", step.name, strings.Join(formats, ", "))
			}
			stages = append(stages, stage{format: format(f)})
		case last < 0:
			err = errors.New("the first step must be a format, such as @json")
		case !isEnvelope:
			stages[last].steps = append(stages[last].steps, step)
		case envelope != noEnvelope:
			err = errors.New("@data can appear only once in an alternative")
		case last > 0:
			err = errors.New("@data must come before the second format")
		case !stages[0].format.hasEnvelopes():
			err = errors.New("@data needs the format @json or @msgpack")
		default:
			envelope = len(stages[0].steps)
		}
		if err != nil {
			return nil, noEnvelope, err
		}
	}
	if len(stages) > maxStages {
		return nil, noEnvelope, fmt.Errorf("more than %d formats in a row", maxStages)
	}
	return stages, envelope, nil
}

// hasEnvelopes reports whether a path in the format may have the step @data.
func (f format) hasEnvelopes() bool { return f == formatJSON || f == formatMsgpack }

// pathParser is a recursive-descent parser for paths. It expands parenthesized groups while it parses, so each grammar
// method returns a list of alternatives.
type pathParser struct {
	text string
	at   int
	err  error
}

func (p *pathParser) fail(why string) {
	if p.err == nil {
		p.err = fmt.Errorf("%s at offset %d", why, p.at)
	}
	p.at = len(p.text)
}

func (p *pathParser) sees(set string) bool {
	return p.at < len(p.text) && strings.IndexByte(set, p.text[p.at]) >= 0
}

func (p *pathParser) accept(c string) bool {
	ok := p.sees(c)
	if ok {
		p.at++
	}
	return ok
}

func (p *pathParser) bounded(alternatives [][]step) [][]step {
	if len(alternatives) > maxAlternatives {
		p.fail(fmt.Sprintf("more than %d alternatives", maxAlternatives))
		return nil
	}
	return alternatives
}

func (p *pathParser) choice() [][]step {
	all := p.sequence()
	for p.accept("|") {
		all = p.bounded(append(all, p.sequence()...))
	}
	return all
}

func (p *pathParser) sequence() [][]step {
	heads := p.term()
	for p.accept(".") || p.sees("[") {
		var joined [][]step
		tails := p.term()
		for _, head := range heads {
			for _, tail := range tails {
				joined = append(joined, slices.Concat(head, tail))
			}
		}
		heads = p.bounded(joined)
	}
	return heads
}

func (p *pathParser) term() [][]step {
	var all [][]step
	var closer string
	switch {
	case p.accept("("):
		all, closer = p.choice(), ")"
	case p.accept("["):
		all, closer = [][]step{{p.name("]")}}, "]"
	default:
		decode := p.accept("@")
		s := p.name(".[]()| \t\r\n\"'")
		s.decode = decode
		return [][]step{{s}}
	}
	if !p.accept(closer) {
		p.fail("missing " + closer)
	}
	return all
}

func (p *pathParser) name(stop string) step {
	s := step{index: -1}
	var name []byte
	for p.at < len(p.text) && !p.sees(stop) {
		switch {
		case s.wildcard:
			p.fail("* must end a name")
		case p.accept("*"):
			s.wildcard = true
		case p.accept(`\`) && p.at == len(p.text):
			p.fail("nothing follows the backslash")
		default:
			name = append(name, p.text[p.at])
			p.at++
		}
	}
	s.name = string(name)
	if s.name == "" && !s.wildcard {
		p.fail("expected a name (write one with punctuation as [a.b])")
	}
	if n, err := strconv.ParseUint(s.name, 10, 31); err == nil && !s.wildcard && strconv.Itoa(int(n)) == s.name {
		s.index = int(n)
	}
	return s
}
