package deploy

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

type composeService struct {
	Ports, Environment, Volumes []string
}

// getenv returns the last value that the service gives to a variable.
func (s composeService) getenv(name string) (value string) {
	for _, entry := range s.Environment {
		if rest, ok := strings.CutPrefix(entry, name+"="); ok {
			value = rest
		}
	}
	return value
}

// composeServices reads docker-compose.yml, and substitutes variables as docker-compose 1.29 does.
func composeServices(t *testing.T, env map[string]string) map[string]composeService {
	t.Helper()
	text := os.Expand(readFile(t, "../docker-compose.yml"), func(reference string) string {
		name, fallback, _ := strings.Cut(reference, "-")
		name, needsValue := strings.CutSuffix(name, ":")
		value, set := env[name]
		if !set || needsValue && value == "" {
			return fallback
		}
		return value
	})
	var file struct{ Services map[string]composeService }
	if err := yaml.Unmarshal([]byte(text), &file); err != nil || len(file.Services) == 0 {
		t.Fatalf("no services: %v", err)
	}
	return file.Services
}

// A client on the host can reach only the published ports.
func TestComposeAdvertisesPublishedPorts(t *testing.T) {
	t.Parallel()
	check := func(s composeService, http, redis, sentinel int) {
		t.Helper()
		want := fmt.Sprintf("[127.0.0.1:%d:8080 127.0.0.1:%d:6379 127.0.0.1:%d:%[3]d]", http, redis, sentinel)
		if fmt.Sprint(s.Ports) != want {
			t.Errorf("got the ports %s, want %s", s.Ports, want)
		}
		if got := s.getenv("THUNDERDB_SENTINEL"); got != fmt.Sprint("0.0.0.0:", sentinel) {
			t.Errorf("Sentinel listens on %q, want port %d", got, sentinel)
		}
		if got := s.getenv("THUNDERDB_SENTINEL_ADVERTISE"); got != fmt.Sprint("127.0.0.1:", redis) {
			t.Errorf("Sentinel advertises %q, want port %d", got, redis)
		}
	}
	defaults := composeServices(t, nil)
	for i := range 6 {
		name := fmt.Sprint("thunder", i+1)
		check(defaults[name], 8080+i, 6379+i, 26379+i)
		delete(defaults, name)
		prefix := strings.ToUpper(name)
		env := map[string]string{prefix + "_HTTP_PORT": "1", prefix + "_REDIS_PORT": "2", prefix + "_SENTINEL_PORT": "3"}
		check(composeServices(t, env)[name], 1, 2, 3)
	}
	for name, s := range defaults {
		if len(s.Ports) > 0 || s.getenv("THUNDERDB_SENTINEL") != "" || s.getenv("THUNDERDB_SENTINEL_ADVERTISE") != "none" {
			t.Errorf("%s publishes or advertises a port: %+v", name, s)
		}
	}
}

func TestComposePassesSettingsToEveryService(t *testing.T) {
	t.Parallel()
	for _, variable := range []string{"THUNDERDB_SENTINEL_ADVERTISE", "THUNDERDB_TOKEN"} {
		for _, want := range []string{"", "proxy:6379"} {
			for name, s := range composeServices(t, map[string]string{variable: want}) {
				if got := s.getenv(variable); got != want {
					t.Errorf("%s has %s=%q, want %q", name, variable, got, want)
				}
			}
		}
	}
}

func TestComposeHasOneZoneForEachVolume(t *testing.T) {
	t.Parallel()
	services := composeServices(t, nil)
	for nameA, a := range services {
		for nameB, b := range services {
			sameZone := a.getenv("THUNDERDB_ZONE") == b.getenv("THUNDERDB_ZONE")
			if sameZone != slices.Equal(a.Volumes, b.Volumes) {
				t.Errorf("%s has %s and %s has %s, but same zone = %t", nameA, a.Volumes, nameB, b.Volumes, sameZone)
			}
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
