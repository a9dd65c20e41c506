package main

import (
	"os"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// surroundings is what a process can see of its supervisor. The Helm chart and the systemd unit do not set --deployment.
type surroundings struct {
	pid, parent int
	inPod       bool
	hostname    string
	cgroups     string // It is the content of /proc/self/cgroup.
}

func ownSurroundings() surroundings {
	// After an error, the deployment stays unknown.
	hostname, _ := os.Hostname()
	cgroups, _ := os.ReadFile("/proc/self/cgroup")
	return surroundings{
		pid: os.Getpid(), parent: os.Getppid(), hostname: hostname, cgroups: string(cgroups),
		inPod: os.Getenv("KUBERNETES_SERVICE_HOST") != "",
	}
}

// statefulSetPod matches a name that ends with an ordinal. The random suffix of other pods has five characters.
var statefulSetPod = regexp.MustCompile(`-[0-9]{1,4}$`)

// deployment returns how a node is run, given its --name. It recognizes only a supervisor's main process, because the
// commands in the advice would be wrong for any other.
func (s surroundings) deployment(name string) remedy.Deployment {
	isNamedAfterPod := statefulSetPod.MatchString(s.hostname) && (name == "" || name == s.hostname)
	switch {
	case s.inPod && s.pid == 1 && isNamedAfterPod:
		return remedy.Kubernetes
	case s.parent == 1 && strings.Contains(s.cgroups, ":/system.slice/thunderdb.service\n"):
		return remedy.Systemd
	}
	return remedy.Unknown
}
