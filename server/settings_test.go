package server

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// The configuration reference is generated from the real flags.
func TestNamedFlagsExist(t *testing.T) {
	t.Parallel()
	reference, err := os.ReadFile("../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for field, flag := range flagOf {
		flag, _, _ = strings.Cut(flag, "=")
		if text := string(reference); !strings.Contains(text, "| `"+flag+" ") && !strings.Contains(text, "| `"+flag+"`") {
			t.Errorf("%s is reported as %s, which is not a flag", field, flag)
		}
	}
}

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
	if want := []string{"Listen.StandardPorts", "Cluster.New", "Cluster.Temporary", "Store.Shared", "Store.Discard", "Limits.Memory", "OpenStore", "Metrics", "BackupErr", "Logger", "FlagNames", "Cut"}; !slices.Equal(without, want) {
		t.Errorf("fields without a flag: %v, want %v", without, want)
	}
}
