//go:build !unix

package redisapi

func cpuTime() (user, system int64, known bool) { return 0, 0, false }
