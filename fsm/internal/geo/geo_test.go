package geo

import (
	"encoding/binary"
	"hash/crc64"
	"math"
	"math/rand/v2"
	"testing"

	"holdfast/fsm/internal/libm"
)

// The functions are as exact as those of package math, and have the same bits on every processor. To see on amd64
// what a compiler does that merges products and sums: GOAMD64=v3 go test ./fsm/internal/geo
func TestTrigonometry(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 0))
	var all []byte
	for range 100_000 {
		angle, part := (2*dice.Float64()-1)*math.Pi, 0.99*dice.Float64()
		for _, f := range []struct {
			name      string
			got, want float64
		}{
			{"sine", libm.Sin(angle), math.Sin(angle)},
			{"cosine", libm.Cos(angle), math.Cos(angle)},
			{"arcsine", libm.Asin(part), math.Asin(part)},
		} {
			if math.Abs(f.got-f.want) > 2e-15 {
				t.Fatalf("%s of %v or %v: %v, want %v", f.name, angle, part, f.got, f.want)
			}
			all = binary.BigEndian.AppendUint64(all, math.Float64bits(f.got))
		}
	}
	if sum := crc64.Checksum(all, crc64.MakeTable(crc64.ECMA)); sum != 0x72a844cb2982f80f {
		t.Errorf("the checksum of all results is %#x", sum)
	}
	for _, sine := range []float64{0, 1e-300, 0.5, 1} {
		if got := libm.Asin(sine); math.Abs(got-math.Asin(sine)) > 2e-15 {
			t.Errorf("arcsine of %v: %v", sine, got)
		}
	}
}

// The quick distance is as exact as its users expect, also for points that are close, far apart, or near a pole.
func TestAboutDistance(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		p := Point{(random.Float64()*2 - 1) * MaxLongitude, (random.Float64()*2 - 1) * MaxLatitude}
		q := Point{-p.Longitude, -p.Latitude}
		if near := math.Pow(10, -float64(random.IntN(9))); near < 1 {
			q = Point{p.Longitude + near*random.Float64(), min(p.Latitude+near*random.Float64(), MaxLatitude)}
		}
		if got, want := p.ApproxDistance(q), p.Distance(q); math.Abs(got-want) > 1e-7*want {
			t.Fatalf("from %v to %v: about %v, want %v", p, q, got, want)
		}
	}
}
