package txn

import (
	"errors"
	"reflect"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

func TestMissingNodeAnswersEveryMethod(t *testing.T) {
	t.Parallel()
	reason := errors.New("the store is being opened")
	for want, layer := range map[error]*Layer{reason: Unavailable(reason), node.ErrNotReady: New(Config{})} {
		missing := layer.node.Substrate
		for declared := range reflect.TypeFor[Substrate]().Methods() {
			var args []reflect.Value
			for in := range declared.Type.Ins() {
				args = append(args, reflect.Zero(in))
			}
			for _, result := range reflect.ValueOf(missing).MethodByName(declared.Name).Call(args) {
				err, _ := result.Interface().(error)
				if result.Type() == reflect.TypeFor[error]() && !errors.Is(err, want) {
					t.Errorf("%s returned %v, want %v", declared.Name, err, want)
				}
			}
		}
		results := missing.DoAll(t.Context(), make([]kv.Op, 2))
		if len(results) != 2 || !errors.Is(results[1].Err, want) {
			t.Errorf("DoAll returned %v, want %v for each operation", results, want)
		}
	}
}
