package console

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"holdfast/resp"
)

// userRate is the load of one ACL user per second.
type userRate struct {
	User     string  `json:"user"` // "" for the sum of the users that are not listed
	Commands float64 `json:"commands"`
	Input    float64 `json:"input"`  // bytes that the nodes receive
	Output   float64 `json:"output"` // bytes that the nodes send
	Cost     float64 `json:"cost"`   // estimated processor time in milliseconds: see resp.UserLoad.Cost
}

func (u userRate) plus(other userRate) userRate {
	return userRate{u.User, u.Commands + other.Commands, u.Input + other.Input, u.Output + other.Output, u.Cost + other.Cost}
}

const (
	loadInterval = time.Second // the shortest time over which rates are measured, and between two polls for them
	loadTimeout  = time.Second
	polledUsers  = 200 // how many users a node lists in its answer to pollLoad
	shownUsers   = 20
)

// userRates turns a node's counters by ACL user into rates. Each round of the history reads them, so that the first
// rates of a page cover sampleInterval at most.
type userRates struct {
	rates  cached[[]userRate]
	at     time.Time // when totals were read; the lock of rates guards both
	totals map[string]resp.UserLoad
}

// current returns the rates of the busiest users since the previous reading, or nil if there was none.
func (u *userRates) current(read func() []resp.UserLoad) []userRate {
	return u.rates.get(loadInterval, func() []userRate {
		loads := read()
		seconds := time.Since(u.at).Seconds()
		totals := make(map[string]resp.UserLoad, len(loads))
		var rates []userRate
		for _, load := range loads {
			totals[load.User] = load
			if added := load.Since(u.totals[load.User]); added.Cost() > 0 {
				rates = append(rates, userRate{
					User:     printable(clip(load.User, 256)),
					Commands: float64(added.Commands) / seconds,
					Input:    float64(added.InputBytes) / seconds,
					Output:   float64(added.OutputBytes) / seconds,
					Cost:     added.Cost().Seconds() * 1000 / seconds,
				})
			}
		}
		isFirst := u.totals == nil
		u.at, u.totals = time.Now(), totals
		if isFirst {
			return nil
		}
		return busiest(rates, polledUsers)
	})
}

// busiest sums rates by user, and returns those of the given number of users, the highest cost first. If there are more
// users, a last element has their sum.
func busiest(rates []userRate, most int) []userRate {
	byUser := map[string]userRate{}
	for _, rate := range rates {
		byUser[rate.User] = rate.plus(byUser[rate.User])
	}
	others := byUser[""]
	delete(byUser, "")
	sorted := slices.AppendSeq([]userRate{}, maps.Values(byUser))
	slices.SortFunc(sorted, func(a, b userRate) int { return cmp.Or(cmp.Compare(b.Cost, a.Cost), cmp.Compare(a.User, b.User)) })
	listed := min(len(sorted), most)
	for _, rate := range sorted[listed:] {
		others = others.plus(rate)
	}
	if others == (userRate{}) {
		return sorted
	}
	return append(sorted[:listed], others)
}

// showLoad returns the current load of the busiest ACL users on all nodes. A confined user sees only its own.
func showLoad(r *request) (any, error) {
	if err := r.may("info"); err != nil {
		return nil, err
	}
	c := r.console
	answers := c.load.get(loadInterval, func() map[string][]userRate { return poll[[]userRate](c, pollLoad, nil, loadTimeout) })
	var rates []userRate
	missing := []string{}
	for _, m := range c.Node.Membership().Members {
		rates = append(rates, answers[m.ID]...)
		if answers[m.ID] == nil {
			missing = append(missing, m.ID)
		}
	}
	if r.isConfined() {
		rates = slices.DeleteFunc(rates, func(u userRate) bool { return u.User != printable(r.userName()) })
	}
	return object{"users": busiest(rates, shownUsers), "missing": missing, "confined": r.isConfined()}, nil
}
