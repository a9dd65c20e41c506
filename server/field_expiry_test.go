package server

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
)

// Times in the year 2100, in Unix milliseconds.
const soonerMillis, laterMillis, latestMillis = "4102444800001", "4102444800002", "4102444800003"

func commandLineOn(t *testing.T, s *Server, line string) string {
	t.Helper()
	return mustCommand(t, s, strings.Fields(line)...)
}

// setFields sets n fields with some options of HSETEX.
func setFields(t *testing.T, s *Server, key, options, prefix string, n int) {
	t.Helper()
	commandLineOn(t, s, fmt.Sprint("HSETEX ", key, " ", options, " FIELDS ", n, " ", strings.Join(numbered(prefix, n), " value "), " value"))
}

func TestExpiredFieldsReturnTheirSpaceUntouched(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for key, n := range map[string]int{"small": 100, "large": 2000} {
		setFields(t, s, key, "", "kept", 1)
		setFields(t, s, key, "PX 1", "expiring", n)
		setFields(t, s, key+":all", "PX 1", "expiring", n)
	}
	eventually(t, func() error {
		var keys []string
		for info, err := range s.Client().Keys(t.Context(), "") {
			keys = append(keys, info.Key)
			if err != nil || info.Size > 20 {
				return fmt.Errorf("listed %+v, %w", info, err)
			}
		}
		slices.Sort(keys)
		if !slices.Equal(keys, []string{"large", "small"}) {
			return fmt.Errorf("the keys are %q", keys)
		}
		return nil
	})
	if got := commandLineOn(t, s, "HGETALL large"); got != `{"kept0":"value"}` {
		t.Errorf("got %s", got)
	}
}

func TestHTTPHidesExpiredFieldsAndTTLs(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for key, expired := range map[string]int{"small": 1, "large": 2000} {
		doc := `[["` + strings.Join(numbered("gone", expired), `","v",1],["`) + `","v",1],["a","1",` + laterMillis + `]]`
		wantHTTP(t, s, "PUT", "/v1/kv/"+key+"?type=hash&ttl=1h", doc, 201, "")
		for _, path := range []string{"/v1/kv/" + key, "/get/" + key} {
			wantHTTP(t, s, "GET", path, "", 200, `{"a":"1"}`)
		}
		wantHTTP(t, s, "GET", "/snapshot", "", 406, `"key":"`+key+`"`)
		wantHTTP(t, s, "POST", "/v1/txn", `{"then":[{"op":"get","key":"`+key+`"}]}`, 200, `{\"a\":\"1\"}`)
		if ttl, _ := strconv.Atoi(commandLineOn(t, s, "TTL "+key)); ttl < 1 || ttl > 3600 {
			t.Errorf("%s has a TTL of %d", key, ttl)
		}
		wantHTTP(t, s, "PUT", "/v1/kv/"+key+"?type=hash", strings.Replace(doc, laterMillis, "2", 1), 204, "")
		wantHTTP(t, s, "GET", "/v1/kv/"+key, "", 404, "")
	}
}

func TestFieldTTLsSurviveExportsAndBackups(t *testing.T) {
	t.Parallel()
	source, target := run(t, Config{}), run(t, Config{})
	from, to := httpClient(t, source.HTTPAddr()), httpClient(t, target.HTTPAddr())
	var keys []string
	for size, n := range map[string]int{"small": 2, "large": 4200} { // more than one part
		keys = append(keys, size+":mixed", size+":all", size+":key")
		setFields(t, source, size+":mixed", "", "f", n)
		commandLineOn(t, source, "HPEXPIREAT "+size+":mixed "+soonerMillis+" FIELDS 1 f1")
		setFields(t, source, size+":all", "PXAT "+laterMillis, "f", n)
		commandLineOn(t, source, "COPY "+size+":all "+size+":key")
		commandLineOn(t, source, "PEXPIREAT "+size+":key "+latestMillis)
	}
	describe := func(s *Server) (state []string) {
		for _, key := range keys {
			for _, line := range []string{"HLEN #", "PEXPIRETIME #", "HPEXPIRETIME # FIELDS 2 f0 f1"} {
				state = append(state, commandLineOn(t, s, strings.Replace(line, "#", key, 1)))
			}
			info, err := s.Client().Get(t.Context(), key)
			state = append(state, fmt.Sprintln(key, info.Expires.UnixMilli(), err))
		}
		return state
	}
	want := describe(source)
	for name, copyAll := range map[string]func() error{
		"NDJSON": func() error {
			var out bytes.Buffer
			err := from.ExportTo(t.Context(), "", &out)
			if err == nil {
				_, err = to.Import(t.Context(), client.NDJSON, &out, func(client.BulkLine) {})
			}
			return err
		},
		"backup": func() error {
			dir, _ := backup.Open(t.TempDir())
			saved, err := backup.Save(t.Context(), from, dir, true)
			if err == nil {
				_, err = saved.Restore(t.Context(), to, "", backup.Missing, func(client.BulkLine) {})
			}
			return err
		},
	} {
		mustCommand(t, target, append([]string{"DEL"}, keys...)...)
		if err := copyAll(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := describe(target); !slices.Equal(got, want) {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
}

// A restore never deletes a key, even if a hash's fields have all expired since the backup.
func TestImportSkipsAHashWhoseFieldsHaveExpired(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	for _, fields := range []int{1, 2000} {
		commandLineOn(t, s, "SET k current")
		record := `{"key":"k","type":"hash","elements":[["` + strings.Join(numbered("f", fields), `","v",5],["`) + `","v",5]]}`
		totals, err := httpClient(t, s.HTTPAddr()).Import(t.Context(), client.NDJSON, strings.NewReader(record), func(client.BulkLine) {})
		if got := commandLineOn(t, s, "GET k"); err != nil || totals.Stored != 1 || got != `"current"` {
			t.Errorf("%d fields: %+v, %v, and the key is %s", fields, totals, err, got)
		}
	}
}

func TestFullStoreFreesExpiredFields(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Store: Store{URL: storeMemory, MaxMemory: 8 << 20}})
	value, hashes := strings.Repeat("v", 4000), 0
	for ; ; hashes++ {
		_, err := s.Client().Command(t.Context(), 0, []string{"HSETEX", fmt.Sprint(hashes), "EX", "9999", "FIELDS", "2", "kept", "1", "large", value})
		if errors.Is(err, client.ErrFull) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 {
		commandLineOn(t, s, fmt.Sprint("HPEXPIRE ", i, " 1 FIELDS 1 large"))
	}
	eventually(t, func() error {
		for i := range 20 {
			if size, _ := strconv.Atoi(commandLineOn(t, s, fmt.Sprint("MEMORY USAGE ", i))); size > 100 {
				return fmt.Errorf("hash %d of %d has %d bytes", i, hashes, size)
			}
		}
		return nil
	})
}
