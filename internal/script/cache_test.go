package script

import (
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
