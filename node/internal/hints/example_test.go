package hints_test

import (
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/hints"
)

func Example() {
	missed := hints.New(time.Time{})
	const target = 42
	missed.Add(target, 7, []byte("apple"), kv.Version{Time: 1})
	missed.Add(target, 8, []byte("pear"), kv.Version{Time: 2})
	missed.Add(target, 7, []byte("apple"), kv.Version{Time: 3})
	for _, h := range missed.Oldest(target, time.Now()) {
		fmt.Printf("partition %d: %s at %d\n", h.Partition, h.Key, h.Version.Time)
		missed.Done(target, h)
	}
	fmt.Println(missed.Count())
	// Output:
	// partition 8: pear at 2
	// partition 7: apple at 3
	// 0
}
