package deploy

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

type composeService struct {
	Extends                     struct{ File, Service string }
	Build, Image                string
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

// composeServices returns the services of docker-compose.yml, merged with those that they extend.
func composeServices(t *testing.T, env map[string]string) map[string]composeService {
	t.Helper()
	services := readServices(t, "docker-compose.yml", env)
	for name, s := range services {
		base, found := readServices(t, s.Extends.File, env)[s.Extends.Service]
		if !found {
			t.Fatalf("%s extends %v, which does not exist", name, s.Extends)
		}
		services[name] = composeService{
			Build:       cmp.Or(s.Build, base.Build),
			Image:       cmp.Or(s.Image, base.Image),
			Ports:       slices.Concat(s.Ports, base.Ports),
			Environment: slices.Concat(base.Environment, s.Environment),
			Volumes:     slices.Concat(s.Volumes, base.Volumes),
		}
	}
	return services
}

// composeNodes returns the services that run nodes.
func composeNodes(t *testing.T, env map[string]string) map[string]composeService {
	t.Helper()
	services := composeServices(t, env)
	delete(services, "cli")
	return services
}

// readServices reads a Compose file, and substitutes variables as docker-compose 1.29 does.
func readServices(t *testing.T, path string, env map[string]string) map[string]composeService {
	t.Helper()
	text := os.Expand(readFile(t, "../"+path), func(reference string) string {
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
		if got := s.getenv("THUNDERDB_CONSOLE_ADVERTISE"); got != fmt.Sprint(":", http) {
			t.Errorf("the console links to %q, want port %d", got, http)
		}
		if got := s.getenv("THUNDERDB_SENTINEL"); got != fmt.Sprint("0.0.0.0:", sentinel) {
			t.Errorf("Sentinel listens on %q, want port %d", got, sentinel)
		}
		if got := s.getenv("THUNDERDB_SENTINEL_ADVERTISE"); got != fmt.Sprint("127.0.0.1:", redis) {
			t.Errorf("Sentinel advertises %q, want port %d", got, redis)
		}
	}
	defaults := composeNodes(t, nil)
	for i := range 6 {
		name := fmt.Sprint("thunder", i+1)
		check(defaults[name], 8080+i, 6379+i, 26379+i)
		prefix := strings.ToUpper(name)
		env := map[string]string{prefix + "_HTTP_PORT": "1", prefix + "_REDIS_PORT": "2", prefix + "_SENTINEL_PORT": "3"}
		check(composeServices(t, env)[name], 1, 2, 3)
	}
}

func TestComposePassesSettingsToEveryService(t *testing.T) {
	t.Parallel()
	for _, variable := range []string{"THUNDERDB_SENTINEL_ADVERTISE", "THUNDERDB_TOKEN"} {
		for _, want := range []string{"", "proxy:6379"} {
			for name, s := range composeNodes(t, map[string]string{variable: want}) {
				if got := s.getenv(variable); got != want {
					t.Errorf("%s has %s=%q, want %q", name, variable, got, want)
				}
			}
		}
	}
}

func TestComposeHasOneZoneForEachVolume(t *testing.T) {
	t.Parallel()
	services := composeNodes(t, nil)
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
	services := composeServices(t, nil)
	builds := map[string]int{}
	for _, service := range services {
		if service.Build != "" {
			builds[service.Image]++
		}
	}
	for name, service := range services {
		if service.Image != "" && builds[service.Image] != 1 {
			t.Errorf("image %s of %s is built %d times", service.Image, name, builds[service.Image])
		}
	}
}

func TestComposePassesTheHoldToEveryNode(t *testing.T) {
	t.Parallel()
	const hold = "THUNDERDB_HOLD_FEATURE_LEVEL"
	for _, env := range []map[string]string{nil, {hold: "true"}} {
		for name, s := range composeNodes(t, env) {
			if got := s.getenv(hold); got != env[hold] {
				t.Errorf("%s has %q, want %q", name, got, env[hold])
			}
		}
	}
}

// Docker can give containers a proxy. Go prefers NO_PROXY to no_proxy, and the latter must keep Docker's exceptions.
func TestComposeExemptsEveryNodeFromTheProxy(t *testing.T) {
	t.Parallel()
	services := composeServices(t, nil)
	for name, s := range services {
		exempt := strings.Split(s.getenv("NO_PROXY"), ",")
		for node := range composeNodes(t, nil) {
			if !slices.Contains(exempt, node) {
				t.Errorf("%s would reach %s through the proxy", name, node)
			}
		}
		if s.getenv("THUNDERDB_DEPLOYMENT") != "compose" || s.getenv("no_proxy") != "" {
			t.Errorf("%s would lose Docker's own exceptions: %q", name, s.Environment)
		}
	}
}
