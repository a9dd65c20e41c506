package peer

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

func TestDirectoryRefusesAMemberWhoseNodeHasAnotherStore(t *testing.T) {
	t.Parallel()
	d := NewDirectory(ClientConfig{}, nil, func() {})
	d.follow([]membership.Node{{Name: "n2", Status: membership.Alive, NodeMeta: membership.NodeMeta{Peer: "127.0.0.1:1", Boot: 2, Storage: 7}}})
	defer d.follow(nil)
	if _, err := d.To(&ring.Member{Name: "n2", Storage: 7}); err != nil {
		t.Errorf("To with the same store = %v, want nil", err)
	}
	if _, err := d.To(&ring.Member{Name: "n2", Storage: 6}); !errors.Is(err, ErrNotSent) {
		t.Errorf("To with another store = %v, want ErrNotSent", err)
	}
}
