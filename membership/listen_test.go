package membership

import (
	"net"
	"testing"
)

// send sends body to addr, and closes the connection.
func send(t *testing.T, network, addr, body string) {
	t.Helper()
	conn, err := net.DialTimeout(network, addr, patience)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(body)); err != nil {
		t.Fatal(err)
	}
}

// memberlist expects an IP address, and binds every interface if it is given a name.
func TestListeningOnLocalhostBindsOnlyLoopback(t *testing.T) {
	t.Parallel()
	a := newLab().start(t, "a", at("localhost:0"))
	tcp := a.net.tcp.Addr().(*net.TCPAddr)
	udp := a.net.udp.(*net.UDPConn).LocalAddr().(*net.UDPAddr)
	if !tcp.IP.IsLoopback() || !udp.IP.IsLoopback() {
		t.Errorf("bound to %s and %s, want loopback", tcp, udp)
	}
	if a.Addr() != tcp.String() {
		t.Errorf("Addr %s, want %s", a.Addr(), tcp)
	}
}

func TestPeersSeeTheAdvertisedAddress(t *testing.T) {
	t.Parallel()
	lab := newLab()
	a := lab.start(t, "a", func(c *Config) { c.Listen, c.Advertise = "0.0.0.0:0", "localhost" })
	b := lab.start(t, "b", seeds(a.Addr()))
	seeAll(t, a, b)
	if host, _, _ := net.SplitHostPort(a.Addr()); host != "127.0.0.1" {
		t.Errorf("Addr %s, want localhost's", a.Addr())
	}
}

func TestNewFailsIfThePortIsInUse(t *testing.T) {
	t.Parallel()
	a := newLab().start(t, "a", nil)
	if _, err := New(Config{Name: "b", Listen: a.Addr()}); err == nil {
		t.Error("New succeeded on a port that is in use, want an error")
	}
}

func TestCloseReleasesThePortOfAPoolThatNeverRan(t *testing.T) {
	t.Parallel()
	a, err := New(Config{Name: "a", Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	a.Close()
	b, err := New(Config{Name: "b", Listen: a.Addr()})
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	b.Close()
}
