package process

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestCgroupQuota(t *testing.T) {
	t.Parallel()
	type files = map[string]string
	for name, test := range map[string]struct {
		groups string
		files  files
		want   float64
	}{
		"no cgroups":       {"", nil, math.Inf(1)},
		"v2, no limit":     {"0::/\n", files{"cpu.max": "max 100000\n"}, math.Inf(1)},
		"v2, container":    {"0::/\n", files{"cpu.max": "150000 100000\n"}, 1.5},
		"v2, lower parent": {"0::/a/b\n", files{"a/b/cpu.max": "200000 100000\n", "a/cpu.max": "50000 100000\n"}, 0.5},
		"v1, no limit":     {"1:cpu:/\n", files{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, math.Inf(1)},
		"v1, container": {
			"3:cpuset:/\n2:cpu,cpuacct:/docker/1f\n0::/\n",
			files{"cpu/cpu.cfs_quota_us": "10000\n", "cpu/cpu.cfs_period_us": "100000\n"}, 0.1,
		},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(test.groups)}}
		for file, content := range test.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(content)}
		}
		if got := cgroupQuota(root); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
