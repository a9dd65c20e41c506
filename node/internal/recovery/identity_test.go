package recovery

import (
	"errors"
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func TestRefusesTheStoreOfANewerBuild(t *testing.T) {
	t.Parallel()
	for _, saved := range []string{
		`{"format":2,"node":"n1","storage":"another type"}`,
		fmt.Sprintf(`{"format":1,"node":"n1","storage":1,"required":%d}`, feature.Supported+1),
	} {
		store, err := memorykv.New(memorykv.Options{Partitions: 64})
		if err != nil {
			t.Fatal(err)
		}
		if err := store.SaveMeta(t.Context(), identityName, []byte(saved)); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenIdentity(t.Context(), store, "n1"); !errors.Is(err, feature.ErrTooNew) {
			t.Errorf("%s: %v", saved, err)
		}
	}
}
