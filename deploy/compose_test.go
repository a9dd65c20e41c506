package deploy

import (
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A client on the host can reach only the published ports.
func TestComposeAdvertisesPublishedPorts(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]struct {
			Ports       []string
			Environment map[string]string
		}
	}
	if err := yaml.Unmarshal([]byte(readFile(t, "../docker-compose.yml")), &file); err != nil || len(file.Services) == 0 {
		t.Fatalf("no services: %v", err)
	}
	for name, service := range file.Services {
		want := "none"
		for _, port := range service.Ports {
			if published, ok := strings.CutSuffix(port, ":6379"); ok {
				want = published
			}
		}
		port, listens := strings.CutPrefix(service.Environment["THUNDERDB_SENTINEL"], "0.0.0.0:")
		if listens != (want != "none") || listens && !slices.Contains(service.Ports, "127.0.0.1:"+port+":"+port) {
			t.Errorf("%s has the Sentinel port %q, and publishes %q", name, port, service.Ports)
		}
		if got := service.Environment["THUNDERDB_SENTINEL_ADVERTISE"]; got != "${THUNDERDB_SENTINEL_ADVERTISE-"+want+"}" {
			t.Errorf("%s advertises %q, want %s by default", name, got, want)
		}
	}
}

// Compose v2 builds services in parallel, and fails if two of them export the same tag.
func TestComposeBuildsEachTagOnce(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]struct{ Build, Image string }
	}
	if err := yaml.Unmarshal([]byte(readFile(t, "../docker-compose.yml")), &file); err != nil || len(file.Services) == 0 {
		t.Fatalf("no services: %v", err)
	}
	builds := map[string]int{}
	for _, service := range file.Services {
		if service.Build != "" {
			builds[service.Image]++
		}
	}
	for name, service := range file.Services {
		if service.Image != "" && builds[service.Image] != 1 {
			t.Errorf("image %s of %s is built %d times", service.Image, name, builds[service.Image])
		}
	}
}
