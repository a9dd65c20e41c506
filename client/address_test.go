package client_test

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestAddressErrorsHideCredentials(t *testing.T) {
	t.Parallel()
	for _, list := range []string{
		"http://default:hunter2@db:8080", "http://hunter2@db", "default:hunter2@db:8080", "redis://:hunter2@db",
		"http://default:hunter2/%@db", "http://db?token=hunter2", "db:8080,http://default:hunter2,hunter2@db",
	} {
		_, err := client.New(strings.Split(list, ",")...)
		if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "db") {
			t.Errorf("%s: got %v, want an error with the host and without the password", list, err)
		}
	}
	c, err := client.New("https://db/teams/@ada")
	if err != nil {
		t.Fatalf("a path with an @: %v", err)
	}
	c.Close()
}
