package geo

import (
	"math"

	"holdfast/fsm/internal/libm"
)

// Cell is a rectangle of the geohash grid. At level n the map has 2^n by 2^n cells, counted from the south-west. A
// score interleaves the bits of x and y, so the points of a cell have consecutive scores, and a search has to scan only
// a few score ranges.
type Cell struct {
	level int
	x, y  uint32 // column and row; they reach 2^level only at the maximum longitude and latitude
}

// cellOf returns the cell at the given level that contains p.
func cellOf(p Point, level int) Cell {
	return Cell{level, gridIndex(p.Longitude, MaxLongitude, level), gridIndex(p.Latitude, MaxLatitude, level)}
}

// gridIndex divides the range [-most, most] into 2^level equal parts, and returns the index of the part that contains
// the coordinate.
func gridIndex(coordinate, most float64, level int) uint32 {
	return uint32((coordinate + most) / (most + most) * float64(uint64(1)<<level))
}

// number returns the cell's geohash: the interleaved bits of x and y, with y in the lowest bit.
func (c Cell) number() uint64 { return spread(c.x)<<1 | spread(c.y) }

func cellWith(number uint64, level int) Cell { return Cell{level, gather(number >> 1), gather(number)} }

// spread moves each bit i of n to bit 2i. Its inverse is gather.
func spread(n uint32) (bits uint64) {
	bits = uint64(n)
	bits = (bits | bits<<16) & 0x0000ffff0000ffff
	bits = (bits | bits<<8) & 0x00ff00ff00ff00ff
	bits = (bits | bits<<4) & 0x0f0f0f0f0f0f0f0f
	bits = (bits | bits<<2) & 0x3333333333333333
	return (bits | bits<<1) & 0x5555555555555555
}

func gather(bits uint64) uint32 {
	bits &= 0x5555555555555555
	bits = (bits | bits>>1) & 0x3333333333333333
	bits = (bits | bits>>2) & 0x0f0f0f0f0f0f0f0f
	bits = (bits | bits>>4) & 0x00ff00ff00ff00ff
	bits = (bits | bits>>8) & 0x0000ffff0000ffff
	return uint32(bits | bits>>16)
}

// corners returns the south-west and the north-east corner.
func (c Cell) corners() (low, high Point) {
	at := func(x, y uint32) Point {
		part := func(n uint32, most float64) float64 {
			return -most + float64(float64(n)/float64(uint64(1)<<c.level)*(most+most))
		}
		return Point{part(x, MaxLongitude), part(y, MaxLatitude)}
	}
	return at(c.x, c.y), at(c.x+1, c.y+1)
}

// Scores returns the half-open range of sorted-set scores of the points in the cell.
func (c Cell) Scores() (first, end float64) {
	bits, shift := c.number(), 2*(finest-c.level)
	return float64(bits << shift), float64((bits + 1) << shift)
}

// neighbor returns the cell that lies the given numbers of cells to the east and to the north. The grid wraps around at
// all edges.
func (c Cell) neighbor(east, north int) Cell {
	last := uint32(1)<<c.level - 1
	if east != 0 {
		c.x = (c.x + uint32(east)) & last
	}
	if north != 0 {
		c.y = (c.y + uint32(north)) & last
	}
	return c
}

// directions lists the offsets of a cell and its eight neighbors in the order in which Redis searches them. That
// determines the order of an unsorted result.
var directions = []struct{ east, north int }{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// CellsAround returns the cells that cover a search area: the cell of center, and those of its eight neighbors that are
// needed. The area extends width meters to the east and to the west, and height meters to the north and to the south.
// radius is the distance of its farthest point in meters.
func CellsAround(center Point, width, height, radius float64) (cells []Cell) {
	c := cellOf(center, levelFor(radius, center.Latitude))
	var low, high Point
	if c.level > 1 {
		low, high = boundsAround(center, width, height)
		_, north := c.neighbor(0, 1).corners()
		south, _ := c.neighbor(0, -1).corners()
		_, east := c.neighbor(1, 0).corners()
		west, _ := c.neighbor(-1, 0).corners()
		if north.Latitude < high.Latitude || south.Latitude > low.Latitude || east.Longitude < high.Longitude || west.Longitude > low.Longitude {
			c = cellOf(center, c.level-1)
		}
	}
	from, to := c.corners()
	var last Cell
	for i, d := range directions {
		next := c.neighbor(d.east, d.north)
		isBeyond := c.level > 1 && (d.north < 0 && from.Latitude < low.Latitude || d.north > 0 && to.Latitude > high.Latitude ||
			d.east < 0 && from.Longitude < low.Longitude || d.east > 0 && to.Longitude > high.Longitude)
		if isBeyond || i > 0 && next == last { // at level 1 there are only four cells, so neighbors can repeat
			continue
		}
		cells = append(cells, next)
		last = next
	}
	return cells
}

// levelFor estimates the finest grid level at which a cell and its neighbors cover all points within radius meters of a
// center at the given latitude. For some centers the estimate is too fine, which CellsAround corrects.
func levelFor(radius, latitude float64) int {
	const halfWay = 20037726.37 // half of the earth's circumference, in meters
	if radius == 0 {
		return finest
	}
	level := -1
	for ; radius < halfWay; radius *= 2 {
		level++
	}
	latitude = math.Abs(latitude)
	switch { // use a coarser level near the poles, where cells are narrower
	case latitude > 80:
		level -= 2
	case latitude > 66:
		level--
	}
	return min(max(level, 1), finest)
}

// boundsAround returns the south-west and north-east corners of the bounding box that extends width meters east and
// west of center, and height meters north and south.
func boundsAround(center Point, width, height float64) (low, high Point) {
	north := height / earthRadius / radian
	widest := center.Latitude + north // the box's edge nearer the pole, where width spans the most degrees of longitude
	if center.Latitude < 0 {
		widest = center.Latitude - north
	}
	east := width / earthRadius / libm.Cos(float64(widest*radian)) / radian
	return Point{center.Longitude - east, center.Latitude - north}, Point{center.Longitude + east, center.Latitude + north}
}
