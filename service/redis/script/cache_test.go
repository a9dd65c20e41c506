package script

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestCacheChargesForCompiledFunctions(t *testing.T) {
	t.Parallel()
	const count = 200
	var cache Cache
	p, err := cache.Compile([]byte("local f " + strings.Repeat("f = function() end ", count)))
	if err != nil {
		t.Fatal(err)
	}
	retained := census{seen: map[uintptr]bool{}, queue: []reflect.Value{reflect.ValueOf(p)}}
	for len(retained.queue) > 0 {
		v := retained.queue[0]
		retained.queue = retained.queue[1:]
		retained.visit(v)
	}
	if retained.bytes > cache.size || cache.size > count*2048 {
		t.Errorf("%d functions retain %d bytes and are charged %d", count, retained.bytes, cache.size)
	}
}

func TestCacheStaysWithinItsLimit(t *testing.T) {
	t.Parallel()
	cache := Cache{limit: 1 << 20}
	hot, _ := cache.Compile([]byte("return 1"))
	for i := range 100 {
		if _, err := cache.Compile(fmt.Appendf(nil, "return '%d%s'", i, strings.Repeat("x", 1000*i))); err != nil {
			t.Fatal(err)
		}
		held := 0
		for _, generation := range []map[string]*Program{cache.current, cache.previous} {
			for source := range generation {
				held += 3 * len(source) // as key, source and constant
			}
		}
		if again, _ := cache.Compile([]byte("return 1")); held > cache.limit || again != hot {
			t.Fatalf("after script %d the cache holds %d bytes; the hot script was kept: %t", i, held, again == hot)
		}
	}
}
