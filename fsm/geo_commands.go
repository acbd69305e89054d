package fsm

import (
	"fmt"
	"math"
	"math/big"

	"holdfast/fsm/internal/geo"
)

const (
	areaSyntax = "<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>> [ASC | DESC] [COUNT count [ANY]]"
	withSyntax = " [WITHCOORD] [WITHDIST] [WITHHASH]"
	unitSyntax = " radius <M | KM | FT | MI>" + withSyntax + " [COUNT count [ANY]] [ASC | DESC]"
	searchCost = "O(N+M*log(M)) for N members in the cells around the area, and M sorted results"
)

var geoCommands = []Command{
	{Name: "GEOADD", Arity: -5, Flags: Write | DenyOOM | Partial, Keys: firstKey, Group: "geo", Since: "3.2.0",
		Summary: "Adds members with positions to a sorted set, or moves them.", Syntax: "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
		Cost: "O(M*log(N)) to add M members to N", Run: geoaddCommand},
	{Name: "GEODIST", Arity: -4, Flags: ReadOnly | Partial, Keys: firstKey, Group: "geo", Since: "3.2.0",
		Summary: "Measures how far apart two members are along a great circle, in meters by default.",
		Syntax:  "key member1 member2 [M | KM | FT | MI]", Cost: "O(1)", Run: geodistCommand},
	{Name: "GEOHASH", Arity: -2, Flags: ReadOnly | Partial, Keys: firstKey, Group: "geo", Since: "3.2.0",
		Summary: "Encodes each member's position as a geohash of 11 characters.", Syntax: "key [member [member ...]]", Cost: "O(N) for N members", Run: geohashCommand},
	{Name: "GEOPOS", Arity: -2, Flags: ReadOnly | Partial, Keys: firstKey, Group: "geo", Since: "3.2.0",
		Summary: "Decodes each member's score into a longitude and a latitude.", Syntax: "key [member [member ...]]", Cost: "O(N) for N members", Run: geoposCommand},
	{Name: "GEORADIUS", Arity: -6, Flags: Write | DenyOOM | Partial | LongValue, Keys: KeySpec{First: 1, Last: 1, Step: 1, Store: true, StoreFrom: 6}, KeyFlags: "RO access, OW update, OW update", Group: "geo", Since: "3.2.0",
		Summary: "Finds the members around a position, and can store them.", Syntax: "key longitude latitude" + unitSyntax + " [STORE key | STOREDIST key]",
		Cost: searchCost, Run: searchCommand(byPosition, ifAsked)},
	{Name: "GEORADIUSBYMEMBER", Arity: -5, Flags: Write | DenyOOM | Partial | LongValue, Keys: KeySpec{First: 1, Last: 1, Step: 1, Store: true, StoreFrom: 5}, KeyFlags: "RO access, OW update, OW update", Group: "geo", Since: "3.2.0",
		Summary: "Finds the members around a member, and can store them.", Syntax: "key member" + unitSyntax + " [STORE key | STOREDIST key]",
		Cost: searchCost, Run: searchCommand(byMember, ifAsked)},
	{Name: "GEORADIUSBYMEMBER_RO", Arity: -5, Flags: ReadOnly | Partial, Keys: firstKey, Group: "geo", Since: "3.2.10",
		Summary: "Finds the members around a member.", Syntax: "key member" + unitSyntax, Cost: searchCost, Run: searchCommand(byMember, never)},
	{Name: "GEORADIUS_RO", Arity: -6, Flags: ReadOnly | Partial, Keys: firstKey, Group: "geo", Since: "3.2.10",
		Summary: "Finds the members around a position.", Syntax: "key longitude latitude" + unitSyntax, Cost: searchCost, Run: searchCommand(byPosition, never)},
	{Name: "GEOSEARCH", Arity: -7, Flags: ReadOnly | Partial, Keys: firstKey, Group: "geo", Since: "6.2.0",
		Summary: "Finds the members in a circle or a box.", Syntax: "key " + areaSyntax + withSyntax, Cost: searchCost, Run: searchCommand(byOptions, never)},
	{Name: "GEOSEARCHSTORE", Arity: -8, Flags: Write | DenyOOM | Partial | LongValue, Keys: twoKeys, KeyFlags: "OW update, RO access", Group: "geo", Since: "6.2.0",
		Summary: "Stores the members in a circle or a box.", Syntax: "destination source " + areaSyntax + " [STOREDIST]", Cost: searchCost, Run: searchCommand(byOptions, always)},
}

func geoaddCommand(tx *Tx, args [][]byte) (Reply, error) {
	var o zaddOptions
	rest := args[2:]
options:
	for ; len(rest) > 0; rest = rest[1:] {
		switch {
		case is(rest[0], "NX"):
			o.nx = true
		case is(rest[0], "XX"):
			o.xx = true
		case is(rest[0], "CH"):
			o.ch = true
		default:
			break options
		}
	}
	if len(rest) == 0 || len(rest)%3 != 0 || o.nx && o.xx {
		return nil, ErrSyntax
	}
	var items []scored
	for ; len(rest) > 0; rest = rest[3:] {
		p, err := pointArg(rest[0], rest[1])
		if err != nil {
			return nil, err
		}
		items = append(items, scored{p.Score(), string(rest[2])})
	}
	return o.add(tx, args[1], items)
}

func geodistCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args) > 5 {
		return nil, ErrSyntax
	}
	unit := 1.0
	if len(args) == 5 {
		meters, err := unitArg(args[4])
		if err != nil {
			return nil, err
		}
		unit = meters
	}
	return zsetReply(tx, args[1], Nil, func(z *zset) Reply {
		from, ok1 := z.score(string(args[2]))
		to, ok2 := z.score(string(args[3]))
		if !ok1 || !ok2 {
			return Nil
		}
		return BulkString(formatDistance(geo.PointOf(from).Distance(geo.PointOf(to)) / unit))
	})
}

func geohashCommand(tx *Tx, args [][]byte) (Reply, error) {
	return eachPoint(tx, args, func(b *Builder, p geo.Point) { b.BulkString(p.Geohash()) }, (*Builder).Nil)
}

func geoposCommand(tx *Tx, args [][]byte) (Reply, error) {
	return eachPoint(tx, args, writePoint, (*Builder).NilArray)
}

func eachPoint(tx *Tx, args [][]byte, write func(*Builder, geo.Point), missing func(*Builder)) (Reply, error) {
	return eachScore(tx, args, func(b *Builder, score float64) { write(b, geo.PointOf(score)) }, missing)
}

func writePoint(b *Builder, p geo.Point) {
	b.Array(2)
	for _, coordinate := range []float64{p.Longitude, p.Latitude} {
		b.DoubleText(formatLongDouble(big.NewFloat(coordinate)))
	}
}

// formatDistance formats a distance with four decimal places.
func formatDistance(distance float64) string {
	n := int64(math.RoundToEven(distance * 10_000))
	return fmt.Sprintf("%d.%04d", n/10_000, n%10_000)
}
