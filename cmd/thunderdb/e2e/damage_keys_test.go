package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// damageKeys is how many keys the trials use. With their values, each table has several blocks.
const damageKeys = 600

// acknowledgedKeys writes keys, a counter and locks, and knows what every read must return.
type acknowledgedKeys struct {
	t       *testing.T
	random  *rand.Rand
	values  map[string]string // A key that is missing here must be missing in the cluster.
	counter int
	locks   int // It counts the locks that are held.
}

func newAcknowledgedKeys(t *testing.T, random *rand.Rand, through *node) *acknowledgedKeys {
	k := &acknowledgedKeys{t: t, random: random, values: map[string]string{}}
	k.write(through, damageKeys)
	return k
}

func damageKey(i int) string { return "k" + strconv.Itoa(i) }

func lockKey(i int) string { return "lock" + strconv.Itoa(i) }

func (k *acknowledgedKeys) connect(n *node) *client.Client {
	c, err := client.Options{Tries: 1}.New(n.url(""))
	if err != nil {
		k.t.Fatal(err)
	}
	return c
}

// change makes many acknowledged writes, and changeFew a few. Both end with a counter and a lock, so that these are at
// the end of the log.
func (k *acknowledgedKeys) change(through *node) { k.write(through, damageKeys/2) }

func (k *acknowledgedKeys) changeFew(through *node) { k.write(through, 10) }

func (k *acknowledgedKeys) write(through *node, count int) {
	k.t.Helper()
	var ops []client.BatchOp
	for _, i := range k.random.Perm(damageKeys)[:count] {
		key := damageKey(i)
		if k.random.IntN(6) == 0 {
			delete(k.values, key)
			ops = append(ops, client.DeleteOp(key))
			continue
		}
		k.values[key] = k.newValue()
		ops = append(ops, client.PutOp(key, []byte(k.values[key])))
	}
	c := k.connect(through)
	defer c.Close()
	// A write that has failed may still take effect, but only before a repetition that sets the same value.
	k.repeat(func() error {
		results, err := c.Batch(k.t.Context(), ops)
		for _, r := range results {
			if r.Status >= http.StatusInternalServerError {
				err = r.Err()
			}
		}
		return err
	})
	k.counter++
	k.repeat(func() error {
		got, err := c.Add(k.t.Context(), "counter", 0)
		if err == nil && int(got) == k.counter-1 {
			got, err = c.Add(k.t.Context(), "counter", 1)
		}
		if err == nil && int(got) != k.counter {
			k.t.Fatalf("the counter is %d after its increment number %d", got, k.counter)
		}
		return err
	})
	k.locks++
	k.repeat(func() error {
		_, err := c.Put(k.t.Context(), lockKey(k.locks), []byte("alice"), client.IfNoneMatch("*"))
		if errors.Is(err, client.ErrPrecondition) { // An earlier attempt has taken it.
			return nil
		}
		return err
	})
}

func (k *acknowledgedKeys) repeat(write func() error) {
	k.t.Helper()
	awaitEvery(k.t, statusInterval, 2*time.Minute, write)
}

// newValue returns text that does not compress. A few values have a block of their own.
func (k *acknowledgedKeys) newValue() string {
	value := make([]byte, 200+k.random.IntN(600))
	if k.random.IntN(200) == 0 {
		value = make([]byte, 40_000)
	}
	for i := range value {
		value[i] = byte('0' + k.random.IntN('z'-'0'))
	}
	return string(value)
}

// checkUnlessUnavailable fails the test for a wrong answer, but accepts errors.
func (k *acknowledgedKeys) checkUnlessUnavailable(through *node) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), 3*time.Second) // Without a majority, requests wait for one.
	defer cancel()
	_ = k.compareAll(ctx, through)
}

// check requires the right answer to every request.
func (k *acknowledgedKeys) check(through *node) {
	k.t.Helper()
	if err := k.compareAll(k.t.Context(), through); err != nil {
		k.t.Fatalf("the cluster is OK, but a request through %s fails: %v", through.name, err)
	}
}

// compareAll fails the test for a wrong answer, and returns the errors of the requests.
func (k *acknowledgedKeys) compareAll(ctx context.Context, through *node) error {
	k.t.Helper()
	c := k.connect(through)
	defer c.Close()
	wrong, readErr := k.compareValues(ctx, c)
	counter, counterErr := c.Add(ctx, "counter", 0)
	if counterErr == nil && int(counter) != k.counter {
		wrong = append(wrong, fmt.Sprintf("the counter is %d, not %d", counter, k.counter))
	}
	_, lockErr := c.Put(ctx, lockKey(k.locks), []byte("bob"), client.IfNoneMatch("*"))
	if lockErr == nil {
		wrong = append(wrong, "a held lock was granted again")
	}
	if errors.Is(lockErr, client.ErrPrecondition) {
		lockErr = nil
	}
	listed, listErr := listKeys(ctx, c)
	if want := slices.Sorted(maps.Keys(k.values)); listErr == nil && !slices.Equal(listed, want) {
		wrong = append(wrong, fmt.Sprintf("the listing has %d keys, not the %d that exist", len(listed), len(want)))
	}
	if len(wrong) > 0 {
		k.t.Fatalf("%d wrong answers through %s, such as: %s", len(wrong), through.name, wrong[len(wrong)-1])
	}
	return errors.Join(readErr, counterErr, lockErr, listErr)
}

// compareValues reads all keys, and describes the wrong answers.
func (k *acknowledgedKeys) compareValues(ctx context.Context, c *client.Client, opts ...client.Option) (wrong []string, err error) {
	ops := make([]client.BatchOp, damageKeys)
	for i := range ops {
		ops[i] = client.GetOp(damageKey(i))
	}
	results, err := c.Batch(ctx, ops, opts...)
	for _, r := range results {
		want, exists := k.values[r.RawKey()]
		switch {
		case r.Status == http.StatusOK && exists && string(r.RawValue()) == want:
		case r.Status == http.StatusNotFound && !exists:
		case r.Status >= http.StatusInternalServerError:
			err = r.Err()
		default:
			wrong = append(wrong, fmt.Sprintf("%s has status %d and value %.10q, want %.10q", r.RawKey(), r.Status, r.RawValue(), want))
		}
	}
	return wrong, err
}

func listKeys(ctx context.Context, c *client.Client) (keys []string, err error) {
	for info, err := range c.Keys(ctx, "k") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, info.RawKey())
	}
	slices.Sort(keys)
	return keys, nil
}

// awaitOwnCopy waits until a node's own replica has every key, and the node counts them correctly.
func (k *acknowledgedKeys) awaitOwnCopy(n *node) {
	k.t.Helper()
	c := k.connect(n)
	defer c.Close()
	k.repeat(func() error {
		wrong, err := k.compareValues(k.t.Context(), c, client.ReadReplicas(1))
		if len(wrong) > 0 {
			return fmt.Errorf("the replica on %s differs in %d keys, such as: %s", n.name, len(wrong), wrong[0])
		}
		return err
	})
	k.repeat(func() error { return k.compareCount(n) })
}

// compareCount returns an error unless the status of a node has the right number of keys.
func (k *acknowledgedKeys) compareCount(n *node) error {
	const counters = 1
	want := int64(len(k.values) + counters + k.locks)
	st, err := n.status()
	if err != nil {
		return err
	}
	for _, m := range st.Members {
		if m.Name == n.name && m.Keys != want {
			return fmt.Errorf("%s counts %d keys, not %d", n.name, m.Keys, want)
		}
	}
	return nil
}
