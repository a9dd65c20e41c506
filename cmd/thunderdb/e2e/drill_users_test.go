package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
)

// serviceUser owns the backup target and takes the routine backups, while root types the manual's commands.
// The zero value is the user who runs the test.
type serviceUser struct {
	attributes *syscall.SysProcAttr
	// home has a copy of the program, because the original may be in a private directory.
	home string
}

var documentedUserID = regexp.MustCompile(`useradd .*--uid (\d+)`)

// addServiceUser sets up the user of deploy/systemd. Without root, one user has both roles.
func (d *drill) addServiceUser() {
	match := documentedUserID.FindStringSubmatch(read(d.t, "../../../deploy/systemd/README.md"))
	if match == nil {
		d.t.Fatal("the systemd guide does not pin the user ID")
	}
	id, _ := strconv.Atoi(match[1])
	home := d.t.TempDir()
	if os.Geteuid() != 0 || os.Chown(home, id, id) != nil {
		d.t.Log("the operator and the service are the same user")
		return
	}
	m := d.members[0]
	d.sh(fmt.Sprintf("install -m 755 %q %q", binary, filepath.Join(home, "thunderdb")))
	d.sh(fmt.Sprintf("mkdir -m 700 %q", d.backups))
	d.sh(fmt.Sprintf("chmod 711 %q", filepath.Dir(home))) // It contains all temporary directories of the test.
	for _, name := range []string{d.backups, m.certs, m.settings} {
		d.sh(fmt.Sprintf("chown -R %d %q", id, filepath.Dir(name)))
	}
	d.service = serviceUser{attributes: asUser(uint32(id)), home: home}
}

// asService runs a command as the service's user, with the settings of the first member.
func (d *drill) asService(command string) (string, error) {
	cmd := d.members[0].shell(d.localized(command))
	if home := d.service.home; home != "" {
		cmd.SysProcAttr = d.service.attributes
		cmd.Dir = home
		cmd.Env = append(cmd.Env, "HOME="+home, "PATH="+home+":"+os.Getenv("PATH"))
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
