package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/gomodule/redigo/redis"
)

// countedClient has one connection to the first node for each protocol. It never reconnects, so the
// kernel's counters of those two connections cover all its traffic.
type countedClient struct {
	httpConn, respConn *net.TCPConn
	responses          *bufio.Reader // of httpConn
	resp               *respClient   // on respConn
}

func dialCounted(c *cluster) (*countedClient, error) {
	httpConn, err := net.Dial("tcp", c.addr(0, httpPort))
	if err != nil {
		return nil, err
	}
	respConn, err := net.Dial("tcp", c.addr(0, clientPort))
	if err != nil {
		return nil, errors.Join(err, httpConn.Close())
	}
	return &countedClient{
		httpConn:  httpConn.(*net.TCPConn),
		respConn:  respConn.(*net.TCPConn),
		responses: bufio.NewReader(httpConn),
		resp:      &respClient{Conn: redis.NewConn(respConn, requestTimeout, requestTimeout)},
	}, nil
}

func (c *countedClient) close() { closeAll([]net.Conn{c.httpConn, c.respConn}) }

// get sends a request that must succeed. read must consume the whole body.
func (c *countedClient) get(ctx context.Context, path string, read func(body io.Reader) error) error {
	stop := context.AfterFunc(ctx, c.close)
	defer stop()
	request, err := http.NewRequest(http.MethodGet, "http://"+c.httpConn.RemoteAddr().String()+path, nil)
	if err != nil {
		return err
	}
	if err := request.Write(c.httpConn); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.responses, request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(response.Body) // The status is the error.
		return fmt.Errorf("GET %s: %s: %s", path, response.Status, problem)
	}
	return read(response.Body)
}

// traffic returns the bytes that the client has sent and received, with packet headers.
func (c *countedClient) traffic() (float64, error) {
	overHTTP, httpErr := trafficOf(c.httpConn)
	overRESP, respErr := trafficOf(c.respConn)
	return overHTTP + overRESP, errors.Join(httpErr, respErr)
}
