package deploy

import (
	"testing"

	"go.yaml.in/yaml/v3"
)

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
