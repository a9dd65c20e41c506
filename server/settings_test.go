package server

import (
	"reflect"
	"slices"
	"testing"
)

func TestFieldsHaveFlags(t *testing.T) {
	t.Parallel()
	var without []string
	var visit func(of reflect.Type, path string)
	visit = func(of reflect.Type, path string) {
		for field := range of.Fields() {
			name := path + field.Name
			if field.Type.Kind() == reflect.Struct {
				visit(field.Type, name+".")
			} else if flagOf[name] == "" {
				without = append(without, name)
			}
		}
	}
	visit(reflect.TypeFor[Config](), "")
	if want := []string{"Store.Discard", "Limits.Memory", "Metrics", "Logger", "FlagNames", "Cut"}; !slices.Equal(without, want) {
		t.Errorf("fields without a flag: %v, want %v", without, want)
	}
}
