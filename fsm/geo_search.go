package fsm

import (
	"cmp"
	"math"
	"slices"

	"holdfast/fsm/internal/geo"
)

// searchCommand returns the handler of GEOSEARCH, GEORADIUS or a similar command.
func searchCommand(form geoForm, stores geoStore) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		p := geoParser{form: form, stores: stores}
		source, event := 1, "georadiusstore"
		if stores == always {
			p.store, source, event = args[1], 2, "geosearchstore"
		}
		z, ok, err := get[*zset](tx, args[source])
		if err != nil {
			return nil, err
		}
		err = p.parse(args[source+1:], z)
		if err == nil {
			err = p.check(args[0])
		}
		if err != nil {
			return nil, err
		}
		var found []located
		if ok {
			found = p.run(tx, z)
		}
		tx.supplement(2 * elementWork * len(found)) // charge a script's step budget for computing each result's distance and position
		if p.store == nil {
			return p.reply(found), nil
		}
		items := make([]scored, len(found))
		for i, l := range found {
			items[i] = l.scored
			if p.storeDistance {
				items[i].score = p.distance(l) / p.unit
			}
		}
		return storeZset(tx, p.store, items, event), nil
	}
}

// located is a sorted-set member that a geo search has found.
type located struct {
	scored
	approx float64 // approximate distance from the center in meters: see geo.Point.ApproxDistance
	at     int     // index in the order in which the search found the members; breaks ties in sorting
}

// run returns the members of z that lie in the search area, sorted and limited as the options require.
func (s *geoSearch) run(tx *Tx, z *zset) (found []located) {
	tx.supplement(geoSearchWork)
	membersFrom := z.searcher()
	for _, c := range s.cells() {
		first, end := c.Scores()
		for e := range membersFrom(first) {
			if e.score >= end || s.any && len(found) >= int(s.count) {
				break
			}
			tx.visits(2)
			if approx, ok := s.covers(geo.PointOf(e.score)); ok {
				found = append(found, located{e, approx, len(found)})
			}
		}
	}
	if s.order != 0 || s.count > 0 && !s.any {
		tx.surcharge(2 * elementWork * len(found))
		// Exact distances are cached by located.at, because they are slow to compute and nearly equidistant members are
		// compared many times.
		distances := make([]float64, len(found))
		distance := func(l located) float64 {
			if distances[l.at] == 0 {
				distances[l.at] = s.distance(l)
			}
			return distances[l.at]
		}
		slices.SortFunc(found, func(a, b located) int {
			byDistance := geo.CompareApprox(a.approx, b.approx)
			if byDistance == 0 && a.score != b.score {
				byDistance = cmp.Compare(distance(a), distance(b))
			}
			if s.order < 0 {
				byDistance = -byDistance
			}
			return cmp.Or(byDistance, cmp.Compare(a.at, b.at))
		})
	}
	if s.count > 0 && s.count < int64(len(found)) {
		found = found[:s.count]
	}
	return found
}

// cells returns the geohash cells that together cover the search area.
func (s *geoSearch) cells() []geo.Cell {
	if s.isBox {
		width, height := s.width/2, s.height/2
		corner := math.Sqrt(float64(width*width) + float64(height*height))
		return geo.CellsAround(s.center, s.unit*width, s.unit*height, s.unit*corner)
	}
	radius := s.unit * s.radius
	return geo.CellsAround(s.center, radius, radius, radius)
}

// distance returns the distance of a member from the center, in meters.
func (s *geoSearch) distance(l located) float64 { return s.center.Distance(geo.PointOf(l.score)) }

// covers reports whether p lies in the search area. If so, approx is its approximate distance from the center in
// meters.
func (s *geoSearch) covers(p geo.Point) (approx float64, ok bool) {
	if !s.isBox {
		radius := s.unit * s.radius
		if p.LatitudeDistance(s.center) > radius*1.000001 { // the distance in latitude is a cheap lower bound
			return 0, false
		}
		approx = s.center.ApproxDistance(p)
		return approx, isWithin(radius, approx, s.center, p)
	}
	sameLatitude := geo.Point{Longitude: s.center.Longitude, Latitude: p.Latitude}
	if p.LatitudeDistance(s.center) > s.unit*s.height/2 || !isWithin(s.unit*s.width/2, p.ApproxDistance(sameLatitude), p, sameLatitude) {
		return 0, false
	}
	return s.center.ApproxDistance(p), true
}

// isWithin reports whether the distance between p and q is within the limit in meters that the first parameter gives.
// approx is their approximate distance; the slow exact distance is computed only if approx is too close to the limit to
// decide.
func isWithin(most, approx float64, p, q geo.Point) bool {
	order := geo.CompareApprox(approx, most)
	return order < 0 || order == 0 && p.Distance(q) <= most
}

func (s *geoSearch) reply(found []located) Reply {
	var b Builder
	b.Array(len(found))
	parts := 1
	for _, with := range []bool{s.withDistance, s.withHash, s.withPosition} {
		if with {
			parts++
		}
	}
	for _, l := range found {
		if parts > 1 {
			b.Array(parts)
		}
		b.BulkString(l.member)
		if s.withDistance {
			b.BulkString(formatDistance(s.distance(l) / s.unit))
		}
		if s.withHash {
			b.Int(int64(l.score))
		}
		if s.withPosition {
			writePoint(&b, geo.PointOf(l.score))
		}
	}
	return b.Reply()
}
