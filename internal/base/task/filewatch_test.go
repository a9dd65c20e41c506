package task

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Each content is told once, when it is there to stay, and so is a file that is gone.
func TestFollow(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "file")
	write := func(text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		write("first")
		ctx, stop := context.WithCancel(t.Context())
		var mu sync.Mutex // guards told
		var told []string
		go WatchFile(ctx, name, []byte("first"), func(text []byte, err error) error {
			if err != nil {
				text = []byte("gone")
			}
			mu.Lock()
			defer mu.Unlock()
			told = append(told, string(text))
			return nil
		})
		time.Sleep(watchInterval / 2) // from here on between two looks
		for _, step := range []struct {
			do   func()
			want []string
		}{
			{func() {}, nil},
			{func() { write("half") }, nil},
			{func() { write("second") }, nil},
			{func() {}, []string{"second"}},
			{func() {}, []string{"second"}},
			{func() {
				if err := os.Remove(name); err != nil {
					t.Error(err)
				}
			}, []string{"second"}},
			{func() {}, []string{"second", "gone"}},
			{func() { write("second") }, []string{"second", "gone"}},
			{func() {}, []string{"second", "gone", "second"}},
		} {
			step.do()
			time.Sleep(watchInterval)
			synctest.Wait()
			mu.Lock()
			if !slices.Equal(told, step.want) {
				t.Errorf("told %q, want %q", told, step.want)
			}
			mu.Unlock()
		}
		stop()
	})
}
