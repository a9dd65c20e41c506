package command

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/geo"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func geoCommands() []Command {
	const t = collection.SortedSet
	return []Command{
		define("geoadd", -5, oneKey, Modify, geoAdd, "Adds members with positions to a sorted set."),
		define("geopos", -2, oneKey, Read, lookupMany(t, positionReply, resp.NullArray()), "Returns the positions of members."),
		define("geohash", -2, oneKey, Read, lookupMany(t, geohashReply, resp.Null()), "Returns the geohashes of members."),
		define("geodist", -4, oneKey, Read, geoDist, "Returns the distance between two members."),
		define("geosearch", -7, oneKey, Read, geoSyntax{}.search, "Returns the members in a circle or box."),
		define("geosearchstore", -8, twoKeys, Modify, geoSyntax{stores: true}.search, "Stores the members in a circle or box."),
		define("georadius", -6, oneKey, Read, aroundPoint.search, "Returns or stores the members within a distance of a position."),
		define("georadius_ro", -6, oneKey, Read, geoSyntax{center: 2}.search, "Returns the members within a distance of a position."),
		define("georadiusbymember", -5, oneKey, Read, aroundMember.search, "Returns or stores the members within a distance of a member."),
		define("georadiusbymember_ro", -5, oneKey, Read, geoSyntax{center: 1}.search, "Returns the members within a distance of a member."),
	}
}

// Like SORT, GEORADIUS and GEORADIUSBYMEMBER are reads unless an option names a destination. See SortKeys.
var aroundPoint, aroundMember = geoSyntax{center: 2, stores: true}, geoSyntax{center: 1, stores: true}

func positionReply(e collection.Element) resp.Value {
	p := geo.FromScore(e.Score)
	return resp.Array(resp.Double(p.Lon), resp.Double(p.Lat))
}

func geohashReply(e collection.Element) resp.Value {
	return resp.Bulk(geo.FromScore(e.Score).Geohash())
}

func distanceReply(d float64) resp.Value { return resp.Bulk(strconv.AppendFloat(nil, d, 'f', 4, 64)) }

func parsePoint(args [][]byte) (p geo.Point, err error) {
	if p.Lon, err = parseScore(args[0]); err == nil {
		p.Lat, err = parseScore(args[1])
	}
	if err == nil && !p.Valid() {
		err = resp.Error(fmt.Sprintf("ERR invalid longitude,latitude pair %f,%f", p.Lon, p.Lat))
	}
	return p, err
}

// parseUnit returns a unit's length in meters.
func parseUnit(name []byte) (float64, error) {
	switch strings.ToLower(string(name[:min(len(name), 3)])) {
	case "m":
		return 1, nil
	case "km":
		return 1000, nil
	case "ft":
		return 0.3048, nil
	case "mi":
		return 1609.34, nil
	}
	return 0, resp.Error("ERR unsupported unit provided. please use M, KM, FT, MI")
}

// geoAdd is GEOADD key [NX|XX] [CH] longitude latitude member [longitude latitude member...].
func geoAdd(ks Keyspace, args [][]byte) resp.Value {
	var o addOptions
	rest := args[2:]
	for len(rest) > 0 && (isOption(rest[0], "NX") || isOption(rest[0], "XX") || isOption(rest[0], "CH")) && o.enable(rest[0]) {
		rest = rest[1:]
	}
	contradictory := o.nx && o.xx
	if len(rest) == 0 || len(rest)%3 != 0 || contradictory {
		return resp.Fail(ErrSyntax)
	}
	members := make([]collection.Element, 0, usualElements)
	for ; len(rest) > 0; rest = rest[3:] {
		p, err := parsePoint(rest)
		if err != nil {
			return resp.Fail(err)
		}
		members = append(members, collection.Element{Name: rest[2], Score: p.Score()})
	}
	return o.add(ks, args[1], members)
}

// geoDist is GEODIST key member member [unit].
func geoDist(ks Keyspace, args [][]byte) resp.Value {
	unit := 1.0
	var err error
	switch {
	case len(args) > 5:
		err = ErrSyntax
	case len(args) == 5:
		unit, err = parseUnit(args[4])
	}
	if err != nil {
		return resp.Fail(err)
	}
	zset, err := open(ks, args[1], collection.SortedSet)
	if err != nil {
		return resp.Fail(err)
	}
	a, foundA := zset.Get(args[2])
	b, foundB := zset.Get(args[3])
	if !foundA || !foundB {
		return resp.Null()
	}
	return distanceReply(geo.Distance(geo.FromScore(a.Score), geo.FromScore(b.Score)) / unit)
}
