package nodetest

import (
	"crypto/sha1"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestScriptsTakeOnlyAShareOfTheStore(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(t *testing.T, c *txnCluster) {
		text := func(n, size int) string { return fmt.Sprintf("return %d --%s", n, strings.Repeat("x", size)) }
		sha := func(source string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(source))) }
		library := text(1, 20_000)
		c.expect(sha(library), "n1", "SCRIPT", "LOAD", library)
		for n := range 200 {
			c.Pass(time.Millisecond)
			c.expect(strconv.Itoa(n), three[n%3], "EVAL", text(n, 10_000), "0")
		}
		c.expect("1", "n2", "EVALSHA", sha(library), "0")
		c.expect("[1 0]", "n3", "SCRIPT", "EXISTS", sha(text(199, 10_000)), sha(text(0, 10_000)))

		for n := range 100 {
			c.Pass(time.Millisecond)
			c.expect(sha(text(n, 15_000)), three[n%3], "SCRIPT", "LOAD", text(n, 15_000))
		}
		for n := 90; n < 100; n++ {
			c.expect(strconv.Itoa(n), three[(n+1)%3], "EVALSHA", sha(text(n, 15_000)), "0")
		}
		if free, total := c.Node("n1").Room(); free < total/2 {
			t.Errorf("scripts have left %d of %d bytes free", free, total)
		}
		c.expect("OK", "n1", "SCRIPT", "FLUSH")
		c.expect("[0]", "n2", "SCRIPT", "EXISTS", sha(text(99, 15_000)))
	})
}
