package server

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/client/lock"
)

func TestLocksOfBothClientsAndOfTheRecipesExcludeEachOther(t *testing.T) {
	t.Parallel()
	s := run(t, Config{})
	remote, err := client.New(s.HTTPAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	ctx := t.Context()
	opts := lock.Options{TTL: time.Hour, Text: "a b\xff"}
	for name, prefix := range map[string]string{"report": "{report}", "app/{report}": "app/{report}", "a{}\xff": "{a{}\xff}"} {
		if _, err := remote.Put(ctx, prefix+":lock", []byte("a1f3")); err != nil {
			t.Fatal(err)
		}
		if _, err := lock.Try(ctx, s.Client(), name, opts); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("%q: got %v beside a recipe's holder", name, err)
		}
		if err := remote.Delete(ctx, prefix+":lock"); err != nil {
			t.Fatal(err)
		}

		clients := []lock.Client{s.Client(), remote}
		for i, own := range clients {
			other := clients[1-i]
			held, err := lock.Acquire(ctx, own, name, opts)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := lock.Try(ctx, other, name, opts); !errors.Is(err, lock.ErrHeld) {
				t.Errorf("%q: got %v for a second holder", name, err)
			}
			holder, err := lock.Inspect(ctx, other, name)
			if err != nil || holder.Text != opts.Text || holder.Token != int64(i+1) || held.Token() != holder.Token {
				t.Errorf("%q: got %+v, %v, and the holder has token %d", name, holder, err, held.Token())
			}
			if err := held.Release(); err != nil {
				t.Error(err)
			}
			if _, err := lock.Inspect(ctx, other, name); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("%q: got %v after the release", name, err)
			}
		}
		if sum, err := remote.Add(ctx, prefix+":token", 1); err != nil || sum != 3 {
			t.Errorf("%q: a recipe's next token is %d, %v; want 3", name, sum, err)
		}
	}
}
