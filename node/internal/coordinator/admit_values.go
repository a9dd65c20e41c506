package coordinator

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// A write such as APPEND is small, but its coordinator holds the key's old and new values, and the
// copies for the replicas. So writes of large values pass through Parts.LargeValues:
//
//  1. A write waits there for the last known sizes of its values, before it locks its keys.
//  2. If it then reads much more than that, it unlocks the keys, and starts again with the sizes it has found.
//  3. Replicas and reads do not use the gate, so a write that has passed it never waits for it.

// underestimateError is the size of the large values that a write has found, under rule 2.
type underestimateError int

func (e underestimateError) Error() string {
	return fmt.Sprintf("the keys hold %d bytes, more than expected", int(e))
}

// checkEstimate applies rule 2. It allows for values that have grown a little.
func (c *Coordinator) checkEstimate(expected, found int) error {
	if c.LargeValues != nil && found > expected+expected/4 {
		return underestimateError(found)
	}
	return nil
}

// admitValues calls write under rules 1 and 2, with the expected size of the large values that it will
// read. write must change nothing if it returns an error.
func (c *Coordinator) admitValues(ctx context.Context, ops []kv.Op, write func(expected int) error) error {
	expected, arguments := c.estimateLargeBytes(ops)
	for {
		bytes := expected + arguments
		if err := c.LargeValues.Enter(ctx, bytes); err != nil {
			return notSent(fmt.Errorf("wait for other writes of large values: %w", err))
		}
		err := write(expected)
		c.LargeValues.Leave(bytes)
		found, again := errors.AsType[underestimateError](err)
		if !again {
			return err
		}
		expected = int(found)
	}
}

// estimateLargeBytes returns the size of the large values that the first batch of ops replaces, and of its
// large arguments. It leaves out the arguments of unconditional writes, which the client's request memory covers.
func (c *Coordinator) estimateLargeBytes(ops []kv.Op) (values, arguments int) {
	for i := 0; i < len(ops) && values < batchValueBytes; i++ {
		values += c.LargeValues.Expected(ops[i].Key)
		if opkind.Of(&ops[i]) == opkind.Dependent {
			arguments += budget.GateWeight(sizeOf(&ops[i]))
		}
	}
	return values, arguments
}
