package redisapi

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// geoSyntax is as collectionSyntax. P stands for a position, and N for a member.
const geoSyntax = `GEOADD g|g|g|z P,N P,N* P,N* P,N* P,N* P,N*
GEOADD g|z|k NX|xx? CH|XX? P,N|P,N|181,0,a|0,-86,a|x,0,a|1,a
ZREM g N N*
GEOPOS|GEOHASH g|z|none|k N*
GEODIST g|none|k N N m|KM|ft|mi|yd|m,m?
GEOSEARCH g|g|z|none|k FROMLONLAT,P|FROMMEMBER,N BYRADIUS,D|BYBOX,900,D|BYBOX,7,D ASC|DESC? COUNT,3|COUNT,9999,ANY? WITHDIST? WITHHASH? WITHCOORD?
GEOSEARCH g FROMLONLAT,P|ASC BYRADIUS,D|BYRADIUS,-1,m|BYBOX,1,x,m|BYBOX,1,-1,m|BYRADIUS,1,yd ASC ASC FROMMEMBER,a|BYBOX,1,1,m|COUNT,0|COUNT|ANY|STOREDIST
GEOSEARCHSTORE out|z g|z|none FROMLONLAT,P|FROMMEMBER,N BYRADIUS,D|BYBOX,50,D DESC? COUNT,5? WITHDIST|ASC|ASC?
GEOSEARCHSTORE dist g FROMLONLAT,P BYRADIUS,D STOREDIST
GEORADIUS|GEORADIUS_RO g|z|none|k P D ASC|DESC? COUNT,2? WITHDIST|WITHCOORD? STORE,out|STOREDIST,dist|STORE?
GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO g|z|none N D ASC|DESC? COUNT,2? WITHHASH? STORE,out|STOREDIST,dist?
ZRANGE g|z|out|dist 0 40 WITHSCORES`

// drawGeoCommand draws positions at all scales around the antimeridian, because Redis can miss members near the poles.
func drawGeoCommand(draw *rand.Rand) (args []string) {
	for _, arg := range drawFromSyntax(draw, geoSyntax, false) {
		switch spread := []float64{0.01, 1, 20}[draw.IntN(3)]; arg {
		case "P":
			lon := (180 - spread*draw.Float64()) * float64(2*draw.IntN(2)-1)
			args = append(args, fmt.Sprint(lon), fmt.Sprint(40+spread*draw.Float64()))
		case "N":
			args = append(args, strconv.Itoa(draw.IntN(1+draw.IntN(3000))))
		case "D":
			args = append(args, fmt.Sprint(20*spread*draw.Float64()), []string{"km", "mi", "ft", "M"}[draw.IntN(4)])
		default:
			args = append(args, arg)
		}
	}
	return args
}

var fraction = regexp.MustCompile(`(\$\d+\r\n|,)(-?\d+\.\d{5,}(e-\d+)?)\r\n`)

// normalizeGeo rounds long fractions, and ignores the order of members unless the call defines it.
func normalizeGeo(args []string, reply string) string {
	reply = fraction.ReplaceAllStringFunc(reply, func(line string) string {
		f, _ := strconv.ParseFloat(fraction.FindStringSubmatch(line)[2], 64)
		return fmt.Sprintf("%c%.6f\r\n", line[0], f)
	})
	ordered := slices.Contains(args, "ASC") || slices.Contains(args, "DESC") || slices.Contains(args, "COUNT") && !slices.Contains(args, "ANY")
	if !ordered && (args[0] == "GEOSEARCH" || strings.HasPrefix(args[0], "GEORADIUS")) {
		return strings.Join(slices.Sorted(strings.Lines(reply)), "")
	}
	return reply
}

func TestGeoMatchesRedis(t *testing.T) {
	t.Parallel()
	for _, protocol := range []uint64{2, 3} {
		t.Run(fmt.Sprint("RESP", protocol), func(t *testing.T) {
			t.Parallel()
			theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFake(t), Config{}))
			for _, c := range []*raw{theirs, ours} {
				c.do(t, "HELLO", fmt.Sprint(protocol))
				c.do(t, "SET", "k", "v")
			}
			draw := rand.New(rand.NewPCG(*drawSeed, protocol))
			for i := range 1500 {
				args := drawGeoCommand(draw)
				want, got := theirs.do(t, args...), ours.do(t, args...)
				// Redis looks for the member before it reads the options.
				if normalizeGeo(args, got) != normalizeGeo(args, want) && (got[0] != '-' || !strings.Contains(want, "could not decode")) {
					t.Fatalf("seed %d, command %d, %q: got %.500q, want %.500q", *drawSeed, i, args, got, want)
				}
			}
			if size := ours.do(t, "MEMORY", "USAGE", "g"); len(size) < len(":10000\r\n") {
				t.Errorf("the set is too small for pages: %q", size)
			}
		})
	}
}
