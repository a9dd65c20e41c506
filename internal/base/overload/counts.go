package overload

// counts has the number of recent events by key. The zero value is empty.
type counts[K comparable] map[K]int

// add returns the key's new count.
func (c *counts[K]) add(key K, n int) int {
	if *c == nil {
		*c = counts[K]{}
	}
	(*c)[key] += n
	return (*c)[key]
}

func (c *counts[K]) halve(times int) {
	for key := range *c {
		(*c)[key] >>= times
		if (*c)[key] == 0 {
			delete(*c, key)
		}
	}
}
