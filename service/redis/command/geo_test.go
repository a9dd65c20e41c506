package command

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
)

// addGrid adds 200 by 200 members to g, about a kilometer apart.
func addGrid(t *testing.T, ks Keyspace) {
	t.Helper()
	var line strings.Builder
	for i := range 200 * 200 {
		fmt.Fprintf(&line, " %.2f %.2f m%d,%d", float64(i/200)/100, float64(i%200)/100, i/200, i%200)
	}
	runLine(t, ks, "GEOADD g"+line.String())
}

func TestGeoSearchReadsOnlyThePagesOfItsArea(t *testing.T) {
	t.Parallel()
	inline, paged := newPagedKeys(math.MaxInt, 0), newPagedKeys(8<<10, 0) // over 200 pages by score
	addGrid(t, inline)
	addGrid(t, paged)
	for _, test := range []struct {
		line, want string
		pages      int
	}{
		{"GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 1.2 km", "*5 ", 12},
		{"GEORADIUSBYMEMBER g m50,50 10 km COUNT 1 WITHDIST", "*1 *2 m50,50 0.0000", 25},
		{"GEOSEARCH g FROMLONLAT 1 1 BYBOX 1000 1 km", "*200 ", 80},
		{"GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 5000 km COUNT 3 ANY", "*3 ", 20},
		{"GEOSEARCH g FROMLONLAT 50 50 BYRADIUS 100 km", "*0", 4},
		{"GEOSEARCH g FROMLONLAT 0 0 BYRADIUS 5000 km COUNT 1 DESC", "*1 m199,199", 1000},
		{"GEORADIUS g 1 1 50 km STOREDIST out", ":63", 120},
	} {
		read := map[collection.PageID]bool{}
		paged.pages.OnRead = func(id collection.PageID, data []byte) ([]byte, error) {
			read[id] = true
			return data, nil
		}
		if got := paged.reply(t, test.line); !strings.HasPrefix(got, test.want) || got != inline.reply(t, test.line) || len(read) > test.pages {
			t.Errorf("%s: got %.80q from %d pages, want %q as inline", test.line, got, len(read), test.want)
		}
	}

	paged.reserve = func(bytes int) error {
		if bytes > 1<<20 {
			return errors.New("OOM no memory")
		}
		return nil
	}
	for options, want := range map[string]string{"": "-OOM no memory", "STORE out": "-OOM no memory", "COUNT 1": "*1 m0,0"} {
		if got := paged.reply(t, "GEORADIUS g 0 0 5000 km "+options); got != want {
			t.Errorf("%q with little memory: got %.40q", options, got)
		}
	}
}

func TestGeoDestinationsNeedPermission(t *testing.T) {
	t.Parallel()
	commands := commandsByName()
	reader, scoped := &auth.Grant{Permissions: auth.Read}, &auth.Grant{Permissions: auth.Read | auth.Write, Prefix: []byte("my:")}
	for _, test := range []struct {
		line             string
		grant            *auth.Grant
		allowed, twoKeys bool
	}{
		{"GEORADIUS my:a 0 0 1 m", reader, true, false},
		{"GEORADIUSBYMEMBER my:a STORE 1 m", reader, true, false},
		{"GEORADIUS my:a 0 0 1 m STORE my:b", reader, false, true},
		{"GEORADIUS my:a 0 0 1 m STORE my:b", scoped, true, true},
		{"GEORADIUSBYMEMBER my:a m 1 m STORE my:b STOREDIST other", scoped, false, true},
		{"GEOSEARCHSTORE other my:a FROMMEMBER m BYRADIUS 1 m", scoped, false, true},
		{"GEOSEARCHSTORE my:a other FROMMEMBER m BYRADIUS 1 m", scoped, false, true},
	} {
		args := bytes.Fields([]byte(test.line))
		cmd, _ := commands.Find(args)
		if err := cmd.Authorize(test.grant, 0, args); (err == nil) != test.allowed || cmd.Transactional(args) != test.twoKeys {
			t.Errorf("%s: got %v, transactional: %t", test.line, err, cmd.Transactional(args))
		}
	}
}
