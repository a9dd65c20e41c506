package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// The claim of a deleted key is counted, and then released before the executor is asked again.
func TestCountIsExactAcrossAWriteBack(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		c.someExecutor()
		c.expect("1", "n1", "RPUSH", "from", "v")
		c.expect("v", "n1", "RPOPLPUSH", "from", "to")
		stored := int64(2)
		counts, err := c.process("n1").layer.CorrectCounts(t.Context(), func() ([]node.KeyCount, error) {
			counted := []node.KeyCount{{Keys: stored, Agreed: true}}
			c.Pass(5 * time.Second)
			stored = 1
			return counted, nil
		})
		must(t, err)
		if counts[0].Keys != 1 {
			t.Errorf("counted %+v, want one key", counts[0])
		}
	})
}

func TestFirstCountStandsIfItsRepetitionFails(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		c.someExecutor()
		c.expect("1", "n1", "RPUSH", "from", "v")
		c.expect("v", "n1", "RPOPLPUSH", "from", "to")
		calls := 0
		counts, err := c.process("n1").layer.CorrectCounts(t.Context(), func() ([]node.KeyCount, error) {
			calls++
			if calls > 1 {
				return nil, node.ErrCounting
			}
			c.Pass(5 * time.Second)
			return []node.KeyCount{{Keys: 2, Agreed: true}}, nil
		})
		if calls != 2 || err != nil || len(counts) != 1 || counts[0].Keys != 2 || counts[0].Agreed {
			t.Errorf("got %+v and %v after %d counts, want the first as an estimate", counts, err, calls)
		}
	})
}
