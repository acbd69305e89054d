// Package geo implements the geometry of the GEO commands: 52-bit geohash scores, great-circle distances, and the
// cells that a search must scan. Except for Point.ApproxDistance, results are bit-identical on every architecture.
package geo

import (
	"cmp"
	"math"

	"holdfast/fsm/internal/libm"
)

// Point is a position on the earth, in degrees. In a sorted set it is a score: see Score.
type Point struct{ Longitude, Latitude float64 }

const (
	MaxLongitude = 180
	MaxLatitude  = 85.05112878    // the limit of the Web Mercator projection, at which its map is square
	earthRadius  = 6372797.560856 // radius of the earth in meters, the same value as in Redis
	radian       = float64(math.Pi) / 180
)

// finest is the highest level of the geohash grid, at which each Cell corresponds to one 52-bit score.
const finest = 26

// Score returns the sorted-set score of the point: the 52-bit geohash of the finest cell that contains it.
func (p Point) Score() float64 { return float64(cellOf(p, finest).number()) }

// PointOf returns the center of the cell that a sorted-set score stands for. A score that does not come from GEOADD is
// first converted to an integer as C does on x86.
func PointOf(score float64) Point {
	low, high := cellWith(cBits(score), finest).corners()
	middle := func(low, high, most float64) float64 { return min(max((low+high)/2, -most), most) }
	return Point{middle(low.Longitude, high.Longitude, MaxLongitude), middle(low.Latitude, high.Latitude, MaxLatitude)}
}

// cBits converts f to a uint64 as C does on x86, even if f is out of range.
func cBits(f float64) uint64 {
	switch {
	case f >= 1<<64:
		return 0
	case f >= 1<<63:
		return uint64(int64(f-1<<63)) | 1<<63
	case f < -1<<63:
		return 1 << 63
	}
	return uint64(int64(f))
}

// Distance returns the length of the shortest way between two points, in meters (the haversine formula).
func (p Point) Distance(q Point) float64 {
	v := libm.Sin((float64(q.Longitude*radian) - float64(p.Longitude*radian)) / 2)
	if v == 0 {
		return p.LatitudeDistance(q)
	}
	from, to := float64(p.Latitude*radian), float64(q.Latitude*radian)
	u := libm.Sin((to - from) / 2)
	square := float64(u*u) + float64(libm.Cos(from)*libm.Cos(to)*v*v)
	return 2 * earthRadius * libm.Asin(min(math.Sqrt(square), 1))
}

// ApproxDistance returns the distance between two points in meters, with a relative error below one millionth. It takes
// a tenth of the time of Distance, but its last bits differ between processors, so compare its results only with
// CompareApprox.
func (p Point) ApproxDistance(q Point) float64 {
	from, to := float64(p.Latitude*radian), float64(q.Latitude*radian)
	v, u := math.Sin((float64(q.Longitude*radian)-float64(p.Longitude*radian))/2), math.Sin((to-from)/2)
	square := float64(u*u) + float64(math.Cos(from)*math.Cos(to)*v*v)
	return 2 * earthRadius * math.Asin(min(math.Sqrt(square), 1))
}

// CompareApprox compares two approximate distances like cmp.Compare, but returns 0 if they differ by at most one
// millionth of the larger. The caller must then compare the exact distances.
func CompareApprox(a, b float64) int {
	if math.Abs(a-b) <= 1e-6*max(a, b) {
		return 0
	}
	return cmp.Compare(a, b)
}

// LatitudeDistance returns the north-south distance between two points in meters, ignoring their longitudes.
func (p Point) LatitudeDistance(q Point) float64 {
	return earthRadius * math.Abs(float64(q.Latitude*radian)-float64(p.Latitude*radian))
}

// Geohash returns the point's standard geohash, as on geohash.org: 11 characters of 5 bits each, with latitudes up to
// 90 degrees. A score has no bits for the last character, which is therefore always 0.
func (p Point) Geohash() string {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	number := Cell{finest, gridIndex(p.Longitude, MaxLongitude, finest), gridIndex(p.Latitude, 90, finest)}.number()
	text := []byte("00000000000")
	for i := range 10 {
		text[i] = alphabet[number>>(47-5*i)&31]
	}
	return string(text)
}
