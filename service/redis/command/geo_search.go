package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/geo"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// geoSyntax is that of a search command.
type geoSyntax struct {
	// center is the number of arguments before the radius: 1 for a member and 2 for a position. It is 0 for
	// GEOSEARCH and GEOSEARCHSTORE, whose options give the area.
	center int
	stores bool
}

// geoQuery is a parsed search.
type geoQuery struct {
	geoArea
	order                         int   // by distance: 1, -1, or 0 for any order
	count                         int64 // 0 means all
	anyMembers                    bool  // count selects the first that are found
	withDist, withHash, withCoord bool
	stores, storeDist             bool
	store                         []byte
}

// geoArea is the area of a search, with the options that gave it.
type geoArea struct {
	geo.Area
	unit                          float64 // in meters
	member                        []byte  // at the center
	fromMember, fromPoint, circle bool
}

func (a *geoArea) parseCenter(args [][]byte) (err error) {
	if len(args) == 1 {
		a.member = args[0]
		a.fromMember = true
		return nil
	}
	a.Center, err = parsePoint(args)
	a.fromPoint = true
	return err
}

// parseShape reads a radius, or a width and a height, and then a unit.
func (a *geoArea) parseShape(args [][]byte) (err error) {
	names := []resp.Error{"radius"}
	negative := resp.Error("ERR radius cannot be negative")
	a.Box = len(args) == 3
	a.circle = len(args) == 2
	if a.Box {
		names = []resp.Error{"width", "height"}
		negative = "ERR height or width cannot be negative"
	}
	var sizes [2]float64
	for i, name := range names {
		if sizes[i], err = parseScore(args[i]); err != nil {
			return "ERR need numeric " + name
		}
	}
	if min(sizes[0], sizes[1]) < 0 {
		return negative
	}
	a.unit, err = parseUnit(args[len(names)])
	a.Radius = sizes[0] * a.unit
	a.Width = sizes[0] * a.unit
	a.Height = sizes[1] * a.unit
	return err
}

// parseOption reads an option of GEOSEARCH's area, and returns the number of its operands.
func (a *geoArea) parseOption(option []byte, rest [][]byte) (int, error) {
	switch {
	case isOption(option, "FROMMEMBER") && len(rest) >= 1 && !a.fromPoint:
		return 1, a.parseCenter(rest[:1])
	case isOption(option, "FROMLONLAT") && len(rest) >= 2 && !a.fromMember:
		return 2, a.parseCenter(rest[:2])
	case isOption(option, "BYRADIUS") && len(rest) >= 2 && !a.Box:
		return 2, a.parseShape(rest[:2])
	case isOption(option, "BYBOX") && len(rest) >= 3 && !a.circle:
		return 3, a.parseShape(rest[:3])
	}
	return 0, ErrSyntax
}

// parseOption reads an option, and returns the number of its operands.
func (q *geoQuery) parseOption(s geoSyntax, option []byte, rest [][]byte) (operands int, err error) {
	switch storeDist := isOption(option, "STOREDIST"); {
	case isOption(option, "WITHDIST"):
		q.withDist = true
	case isOption(option, "WITHHASH"):
		q.withHash = true
	case isOption(option, "WITHCOORD"):
		q.withCoord = true
	case isOption(option, "ANY"):
		q.anyMembers = true
	case isOption(option, "ASC"):
		q.order = 1
	case isOption(option, "DESC"):
		q.order = -1
	case isOption(option, "COUNT") && len(rest) > 0:
		if q.count, err = ParseInt(rest[0]); err == nil && q.count <= 0 {
			err = resp.Error("ERR COUNT must be > 0")
		}
		return 1, err
	case s.center == 0 && s.stores && storeDist:
		q.storeDist = true
	case s.center == 0:
		return q.geoArea.parseOption(option, rest)
	case s.stores && len(rest) > 0 && (storeDist || isOption(option, "STORE")):
		q.stores = true
		q.store = rest[0]
		q.storeDist = storeDist
		return 1, nil
	default:
		return 0, ErrSyntax
	}
	return 0, nil
}

// source returns the index of the key that is searched.
func (s geoSyntax) source() int {
	if s.center == 0 && s.stores {
		return 2
	}
	return 1
}

func (s geoSyntax) parse(args [][]byte) (q geoQuery, err error) {
	name := resp.Error("GEOSEARCH")
	rest := args[s.source()+1:]
	switch {
	case s.center > 0:
		name = "STORE option in GEORADIUS"
		err = cmp.Or(q.parseCenter(rest[:s.center]), q.parseShape(rest[s.center:s.center+2]))
		rest = rest[s.center+2:]
	case s.stores:
		name = "GEOSEARCHSTORE"
		q.stores = true
		q.store = args[1]
	}
	for len(rest) > 0 && err == nil {
		var operands int
		operands, err = q.parseOption(s, rest[0], rest[1:])
		rest = rest[1+operands:]
	}
	if err != nil {
		return q, err
	}
	switch {
	case q.stores && (q.withDist || q.withHash || q.withCoord):
		err = "ERR " + name + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	case !q.fromMember && !q.fromPoint:
		err = "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + name
	case !q.circle && !q.Box:
		err = "ERR exactly one of BYRADIUS and BYBOX can be specified for " + name
	case q.anyMembers && q.count == 0:
		err = resp.Error("ERR the ANY argument requires COUNT argument")
	case q.count > 0 && !q.anyMembers:
		q.order = cmp.Or(q.order, 1)
	}
	return q, err
}

// destination returns the key that a call stores to, or nil.
func (s geoSyntax) destination(args [][]byte) []byte {
	if q, err := s.parse(args); err == nil {
		return q.store
	}
	return nil
}

func (s geoSyntax) search(ks Keyspace, args [][]byte) resp.Value {
	zset, openErr := open(ks, args[s.source()], collection.SortedSet)
	q, err := s.parse(args)
	if err = cmp.Or(openErr, err); err != nil {
		return resp.Fail(err)
	}
	if q.fromMember && zset.Len() > 0 {
		center, found := zset.Get(q.member)
		if !found {
			return resp.Fail(resp.Error("ERR could not decode requested zset member"))
		}
		q.Center = geo.FromScore(center.Score)
	}
	if q.stores {
		return q.save(ks, q.find(&zset))
	}
	return q.reply(q.find(&zset))
}

// geoMatch is a member in the area, with its distance in the query's unit.
type geoMatch struct {
	collection.Element
	distance float64
}

// find returns the members that the query selects, in its order.
func (q *geoQuery) find(zset *object) (found []geoMatch) {
	const (
		fewInPages = 128 // about two pages
		matchCost  = 4   // in elements, with all parts of its reply
	)
	x := geo.Index{Few: math.MaxInt, Short: q.anyMembers, Rank: func(limit float64) int {
		return zset.SearchScore(func(score float64) bool { return score >= limit })
	}}
	if zset.Paged() {
		x.Few = fewInPages
	}
	m := meter{ks: zset.ks}
	metered := 0
	for from, to := range q.Candidates(x) {
		for e := range zset.Range(from, to) {
			distance, ok := q.Contains(geo.FromScore(e.Score))
			if !ok {
				continue
			}
			found = append(found, geoMatch{e, distance / q.unit})
			if len(found) > metered || len(e.Name) > elementBytes {
				m.add(matchCost, len(e.Name))
				metered = max(metered, len(found))
			}
			switch n := int64(len(found)); {
			case q.anyMembers && n == q.count:
				return q.best(found)
			case q.count > 0 && n/2 > max(q.count, fewInPages): // so that memory follows the count, not the area
				found = q.best(found)
			}
		}
	}
	return q.best(found)
}

// best applies the order and the count.
func (q *geoQuery) best(found []geoMatch) []geoMatch {
	if q.order != 0 {
		slices.SortFunc(found, func(a, b geoMatch) int {
			if a.distance != b.distance {
				return q.order * cmp.Compare(a.distance, b.distance)
			}
			return bytes.Compare(a.Name, b.Name)
		})
	}
	if q.count > 0 {
		found = found[:atMost(q.count, len(found))]
	}
	return found
}

func (q *geoQuery) reply(found []geoMatch) resp.Value {
	items := make([]resp.Value, len(found))
	for i, match := range found {
		items[i] = nameReply(match.Element)
		if !q.withDist && !q.withHash && !q.withCoord {
			continue
		}
		parts := append(make([]resp.Value, 0, 4), items[i])
		if q.withDist {
			parts = append(parts, distanceReply(match.distance))
		}
		if q.withHash {
			parts = append(parts, resp.Int(int64(match.Score)))
		}
		if q.withCoord {
			parts = append(parts, positionReply(match.Element))
		}
		items[i] = resp.Array(parts...)
	}
	return resp.Array(items...)
}

func (q *geoQuery) save(ks Keyspace, found []geoMatch) resp.Value {
	members := make([]collection.Element, len(found))
	for i, match := range found {
		members[i] = match.Element
		if q.storeDist {
			members[i].Score = match.distance
		}
	}
	slices.SortFunc(members, collection.Compare)
	return overwrite(ks, q.store, collection.SortedSet, members)
}
