package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	folderPrefix = "index/"
	folderItems  = 3

	// createItems gives each item its first name, unless an earlier call has done that.
	createItems = `if redis.call('SETNX', KEYS[1], 1) == 1 then for i = 2, #KEYS do redis.call('SET', KEYS[i], 0) end end return 1`
	// rotateName renames the one of its keys that exists to the next.
	rotateName = `for i = 1, #KEYS do
		if redis.call('EXISTS', KEYS[i]) == 1 then return redis.call('RENAME', KEYS[i], KEYS[i % #KEYS + 1]) end
	end return 0`
	// transferAmount is the format of a script that reads all its keys, and moves an amount from the first to the second.
	transferAmount = "redis.call('EXISTS', unpack(KEYS)) redis.call('DECRBY', KEYS[1], %[1]d) redis.call('INCRBY', KEYS[2], %[1]d) return 1"
)

// folderLoad keeps an index in a folder. Each item has exactly one of its names at any time, and the total of the
// accounts is 0. Every complete page must show that.
type folderLoad struct {
	*txnCluster
	// names has the names of each item, which are in different subfolders. Only the last item's span hash tags.
	names [folderItems][]string
	// Transfers within a hash tag and across tags move the accounts between journals.
	accounts  []string
	transport *http.Transport
	// expectOutcome checks the reply to a command.
	expectOutcome func(command, reply string)

	isCreated       atomic.Bool
	pages, failures atomic.Int64
}

func newFolderLoad(c *txnCluster, tags []string, expectOutcome func(command, reply string)) *folderLoad {
	l := &folderLoad{txnCluster: c, transport: &http.Transport{DialContext: c.dialHTTP}, expectOutcome: expectOutcome}
	for item, itemTags := range [folderItems][]string{{tags[0], tags[0], tags[0]}, {tags[1], tags[1]}, {tags[0], tags[1], ""}} {
		for i, tag := range itemTags {
			l.names[item] = append(l.names[item], fmt.Sprintf("%s%d-item%d/%s", folderPrefix, i, item, tag))
		}
	}
	for i, tag := range []string{tags[0], tags[0], tags[1], tags[1]} {
		l.accounts = append(l.accounts, fmt.Sprint(folderPrefix, i, "-account", tag))
	}
	return l
}

func (s *search) startFolder() workload {
	l := newFolderLoad(s.txnCluster, s.hashTags, s.expectOutcome)
	return workload{clients: l.start(s.plan.pace / 3), verify: func() {
		dice := s.operator.dice
		through := oneOf(dice, s.Live()...)
		before := l.failures.Load()
		if !s.mayHaveLostTransactions() {
			l.list(dice, through)
		}
		if l.failures.Load() > before {
			s.t.Errorf("the cluster is OK, but a listing through %s fails", through)
		}
	}}
}

// start runs writers and readers, each with a mean pause.
func (l *folderLoad) start(pace time.Duration) *clients {
	cs := l.newClients(nil, pace)
	for id := range 2 {
		cs.repeat(id, l.write)
		cs.repeat(2+id, l.list)
	}
	return cs
}

func (l *folderLoad) eval(through, script string, keys ...string) string {
	reply := l.do(through, append([]string{"EVAL", script, strconv.Itoa(len(keys))}, keys...)...)
	l.expectOutcome("a script on the folder", reply)
	return reply
}

func (l *folderLoad) write(dice *rand.Rand, through string) {
	switch {
	case !l.isCreated.Load():
		if !failed(l.eval(through, createItems, "index-created", l.names[0][0], l.names[1][0], l.names[2][0])) {
			l.isCreated.Store(true)
		}
	case dice.IntN(2) == 0:
		l.eval(through, rotateName, l.names[dice.IntN(folderItems)]...)
	default:
		keys := []string{oneOf(dice, l.accounts...), oneOf(dice, l.accounts...)}
		if dice.IntN(40) == 0 { // Such a transaction takes effect beside the batches.
			keys = append(keys, numberedKeys(wideKeys)...)
		}
		l.eval(through, fmt.Sprintf(transferAmount, 1+dice.IntN(1000)), keys...)
	}
}

// folderPage is the answer of GET /v1/keys.
type folderPage struct {
	Keys     []struct{ Key, Value string }
	Folders  []struct{ Key string }
	Complete bool
}

// list reads the folder in one of the ways that a client can, and checks it.
func (l *folderLoad) list(dice *rand.Rand, through string) {
	wasCreated := l.isCreated.Load()
	query := oneOf(dice, "KEYS", "", "&values=true", "&sort=true&values=true", "&reverse=true&values=true", "&separator=/&values=true")
	var page folderPage
	var err error
	if query == "KEYS" {
		page, err = l.keysPage(through)
	} else {
		page, err = l.httpPage(through, query)
	}
	l.event("a listing of the folder with %q through %s: %+v, %v", query, through, page, err)
	if err != nil {
		l.failures.Add(1)
		return
	}
	if !page.Complete {
		return
	}
	l.pages.Add(1)

	var names [folderItems]int
	total := 0
	count := func(name string) {
		if _, item, isItem := strings.Cut(name, "-item"); isItem {
			names[item[0]-'0']++
		}
	}
	for _, folder := range page.Folders {
		count(folder.Key)
	}
	for _, key := range page.Keys {
		count(key.Key)
		amount, _ := strconv.Atoi(key.Value) // A page without values has a total of 0 too.
		total += amount
	}
	hasEachOnce := slices.Min(names[:]) == 1 && slices.Max(names[:]) == 1
	isEmpty := slices.Max(names[:]) == 0 && !wasCreated
	if total != 0 || !hasEachOnce && !isEmpty {
		l.t.Errorf("a page with %q has %v names for the items and a total of %d, want 1 each and 0: %+v", query, names, total, page)
	}
}

func (l *folderLoad) keysPage(through string) (folderPage, error) {
	began := time.Now()
	reply := l.do(through, "KEYS", folderPrefix+"*")
	if failed(reply) {
		return folderPage{}, fmt.Errorf("KEYS: %s", reply)
	}
	page := folderPage{Complete: time.Since(began) < 2*time.Second} // A slower KEYS may have taken several pages.
	for _, key := range elements(reply) {
		page.Keys = append(page.Keys, struct{ Key, Value string }{Key: key})
	}
	return page, nil
}

func (l *folderLoad) httpPage(through, query string) (page folderPage, err error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*l.opts.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+through+":8080/v1/keys?prefix="+folderPrefix+query, nil)
	if err != nil {
		return page, err
	}
	response, err := l.transport.RoundTrip(request)
	if err != nil {
		return page, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return page, fmt.Errorf("GET /v1/keys: %s", response.Status)
	}
	return page, json.NewDecoder(response.Body).Decode(&page)
}
