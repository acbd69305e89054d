package fsm

import (
	"fmt"
	"strconv"
	"strings"

	"holdfast/fsm/internal/geo"
)

// geoSearch is a parsed command line of GEOSEARCH, GEORADIUS or a similar command.
type geoSearch struct {
	center        geo.Point
	isBox         bool
	radius        float64 // radius of a circular search area, in the command's distance unit (M, KM, FT or MI), as are width and height
	width, height float64
	unit          float64 // meters per unit of the command, such as 1000 for KM

	withDistance, withHash, withPosition bool

	order int   // sort order: 1 for nearest first, -1 for farthest first, 0 if neither was requested
	count int64 // COUNT: the most members to return; 0 for no limit
	any   bool  // ANY: stop the search after count matches, which need not be the nearest

	store         []byte // destination key of the result; nil if the result is not stored
	storeDistance bool
}

// geoForm is the syntax with which a command specifies the search area.
type geoForm byte

const (
	byOptions  geoForm = iota // GEOSEARCH: options such as FROMMEMBER and BYRADIUS
	byPosition                // GEORADIUS key longitude latitude radius unit
	byMember                  // GEORADIUSBYMEMBER key member radius unit
)

// geoStore says whether a geo search command stores its result: never, only with a STORE option, or always.
type geoStore byte

const (
	never geoStore = iota
	ifAsked
	always
)

// geoParser parses a command line into a geoSearch. As in Redis, parsing needs the sorted set, because a member can be
// the center of the search.
type geoParser struct {
	geoSearch
	form     geoForm
	stores   geoStore
	from, by string // options seen so far for the center (such as FROMMEMBER) and the area (such as BYBOX)
}

// parse parses the arguments that follow the source key. z is the sorted set at that key, or nil if the key does not
// exist.
func (p *geoParser) parse(args [][]byte, z *zset) (err error) {
	switch p.form {
	case byPosition:
		p.center, err = pointArg(args[0], args[1])
		if err == nil {
			err = p.radiusArgs(args[2:])
		}
		args = args[4:]
	case byMember:
		if z != nil {
			err = p.memberArg(args[0], z)
			if err == nil {
				err = p.radiusArgs(args[1:])
			}
		}
		args = args[3:]
	}
	for err == nil && len(args) > 0 {
		args, err = p.option(args, z)
	}
	return err
}

// option parses the option at the start of args, and returns the arguments after it. z is the sorted set to search, or
// nil.
func (p *geoParser) option(args [][]byte, z *zset) (rest [][]byte, err error) {
	more, used := len(args)-1, 0
	switch arg := args[0]; {
	case is(arg, "WITHDIST"):
		p.withDistance = true
	case is(arg, "WITHHASH"):
		p.withHash = true
	case is(arg, "WITHCOORD"):
		p.withPosition = true
	case is(arg, "ANY"):
		p.any = true
	case is(arg, "ASC"):
		p.order = 1
	case is(arg, "DESC"):
		p.order = -1
	case is(arg, "COUNT") && more >= 1:
		used = 1
		p.count, err = intArg(args[1])
		if err == nil && p.count <= 0 {
			err = NewError("ERR", "COUNT must be > 0")
		}
	case (is(arg, "STORE") || is(arg, "STOREDIST")) && more >= 1 && p.stores == ifAsked:
		used = 1
		p.store, p.storeDistance = args[1], is(arg, "STOREDIST")
	case is(arg, "STOREDIST") && p.stores == always:
		p.storeDistance = true
	case more >= 1 && p.takes(arg, "FROMMEMBER", &p.from):
		used = 1
		if z != nil {
			err = p.memberArg(args[1], z)
		}
	case more >= 2 && p.takes(arg, "FROMLONLAT", &p.from):
		used = 2
		p.center, err = pointArg(args[1], args[2])
	case more >= 2 && p.takes(arg, "BYRADIUS", &p.by):
		used = 2
		err = p.radiusArgs(args[1:])
	case more >= 3 && p.takes(arg, "BYBOX", &p.by):
		used = 3
		err = p.boxArgs(args[1:])
	default:
		err = ErrSyntax
	}
	return args[1+used:], err
}

// takes reports whether arg is the given GEOSEARCH option, which is one of a mutually exclusive pair, and records it in
// *chosen. It returns false if *chosen already holds the other option of the pair. Repeating the same option is
// allowed.
func (p *geoParser) takes(arg []byte, option string, chosen *string) bool {
	if p.form != byOptions || !is(arg, option) || *chosen != "" && *chosen != option {
		return false
	}
	*chosen = option
	return true
}

// check rejects invalid combinations of options. name is the command as the client spelled it, for the error.
func (p *geoParser) check(name []byte) error {
	needsOne := func(options string) error {
		return NewError("ERR", fmt.Sprintf("exactly one of %s can be specified for %s", options, name))
	}
	switch {
	case p.store != nil && (p.withDistance || p.withHash || p.withPosition):
		who := "STORE option in GEORADIUS"
		if p.stores == always {
			who = "GEOSEARCHSTORE"
		}
		return NewError("ERR", who+" is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	case p.form == byOptions && p.from == "":
		return needsOne("FROMMEMBER or FROMLONLAT")
	case p.form == byOptions && p.by == "":
		return needsOne("BYRADIUS and BYBOX")
	case p.any && p.count == 0:
		return NewError("ERR", "the ANY argument requires COUNT argument")
	}
	return nil
}

// memberArg sets the center of the search to the position of a member of z.
func (p *geoParser) memberArg(member []byte, z *zset) error {
	score, there := z.score(string(member))
	if !there {
		return NewError("ERR", "could not decode requested zset member")
	}
	p.center = geo.PointOf(score)
	return nil
}

// radiusArgs reads a radius and its unit.
func (p *geoParser) radiusArgs(args [][]byte) (err error) {
	var ok bool
	p.radius, ok = parseDouble(args[0])
	if !ok {
		return NewError("ERR", "need numeric radius")
	}
	if p.radius < 0 {
		return NewError("ERR", "radius cannot be negative")
	}
	p.isBox = false
	p.unit, err = unitArg(args[1])
	return err
}

// boxArgs reads a width, a height and their unit.
func (p *geoParser) boxArgs(args [][]byte) (err error) {
	var ok bool
	p.width, ok = parseDouble(args[0])
	if !ok {
		return NewError("ERR", "need numeric width")
	}
	p.height, ok = parseDouble(args[1])
	if !ok {
		return NewError("ERR", "need numeric height")
	}
	if p.width < 0 || p.height < 0 {
		return NewError("ERR", "height or width cannot be negative")
	}
	p.isBox = true
	p.unit, err = unitArg(args[2])
	return err
}

// unitArg parses a distance unit (M, KM, FT or MI), and returns its length in meters.
func unitArg(arg []byte) (float64, error) {
	switch {
	case is(arg, "M"):
		return 1, nil
	case is(arg, "KM"):
		return 1000, nil
	case is(arg, "FT"):
		return 0.3048, nil
	case is(arg, "MI"):
		return 1609.34, nil
	}
	return 0, NewError("ERR", "unsupported unit provided. please use M, KM, FT, MI")
}

// pointArg reads a longitude and a latitude.
func pointArg(longitude, latitude []byte) (p geo.Point, err error) {
	p.Longitude, err = doubleArg(longitude)
	if err != nil {
		return p, err
	}
	p.Latitude, err = doubleArg(latitude)
	if err != nil {
		return p, err
	}
	if p.Longitude < -geo.MaxLongitude || p.Longitude > geo.MaxLongitude || p.Latitude < -geo.MaxLatitude || p.Latitude > geo.MaxLatitude {
		err = NewError("ERR", "invalid longitude,latitude pair "+sixDigits(p.Longitude)+","+sixDigits(p.Latitude))
	}
	return p, err
}

// sixDigits formats a number with six decimal places, like C's "%f".
func sixDigits(f float64) string {
	return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'f', 6, 64), "+"))
}
