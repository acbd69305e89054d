package detect

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestLocksSuggestNoShape(t *testing.T) {
	for _, lock := range []string{"app:5ZySkHlCGgfr_LOCK", "app:BOtSZ0Ppjeii7eEsdBiZO-lock"} {
		samples := []Sample{{Key: lock}}
		if shape := ShapeOfIDs("app:", samples); shape != "" {
			t.Errorf("%s alone suggests the SHAPE %s", lock, shape)
		}
		samples = append(samples, Sample{Key: "app:0123456789abcdef0123456789abcdef"})
		if shape := ShapeOfIDs("app:", samples); shape != "[0-9a-f]{32}" {
			t.Errorf("beside %s, a session suggests the SHAPE %q", lock, shape)
		}
	}
}

// One trial login is enough to find a prefix, whatever names it has.
func TestNamesStayInThePrefix(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(7, 8))}
	for _, prefix := range strings.Fields(`myapp2024:sess: k8s-prod:sess: tenant123:sess: MyShopApp:sess: sess:tenant4711: a1b2c3d4:sess:
		ShoppingCartService:sess: MyShopApp-Production:sess: MyApp.Web.V2.Prod:sess: ExampleCRMProduction:sess:
		connectsessionstoreprod:sess: ShoppingCartService: myapp2024:`) {
		for _, sessions := range []int{1, 2, 5} {
			samples := d.under(prefix, slices.Repeat([]string{express(`"userId":7`)}, sessions)...)
			if p := planFor(samples, Answers{}); len(p.Applications) != 1 || p.Applications[0].Prefix != prefix || failures(p) != "" {
				t.Errorf("%d sessions under %s: got %d applications and the issues %q", sessions, prefix, len(p.Applications), failures(p))
			}
		}
	}
}

func TestIDWithinAKeyIsNoPrefix(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(9, 10))}
	for range 20 {
		for _, s := range stores(t, d) {
			for _, end := range []string{"data", "authentication-data", d.uuid()} {
				key := fmt.Sprintf("app:%s:%s", s.id(), end)
				for _, a := range planFor([]Sample{{Key: key, Value: []byte(express(`"userId":7`))}}, Answers{}).Applications {
					if len(a.Prefix) > len("app:") {
						t.Errorf("%s has the prefix %q", key, a.Prefix)
					}
				}
			}
		}
	}
}
