package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/ingress"
)

// TestMain serves the handlers if a test has started this process in order to kill it.
func TestMain(m *testing.M) {
	url := os.Getenv("TEST_REGIONS_URL")
	if url == "" {
		os.Exit(m.Run())
	}
	app := &App{Platform: remotePlatform{url: url}}
	endpoint, err := hf.NewEndpoint(app.Definitions()...)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(hf.Serve(context.Background(), endpoint, hf.ServeConfig{Addr: "127.0.0.1:" + os.Getenv("PORT")}))
}

var errRejected = hf.NewError("rejected")

// remotePlatform reaches regions whose records survive the handlers' process.
type remotePlatform struct {
	demoPlatform
	url string
}

func (p remotePlatform) Start(ctx context.Context, i Instance) error { return p.post(ctx, "start", i) }
func (p remotePlatform) Stop(ctx context.Context, i Instance) error  { return p.post(ctx, "stop", i) }
func (p remotePlatform) CheckHealth(ctx context.Context, i Instance) error {
	return p.post(ctx, "check", i)
}
func (p remotePlatform) Route(ctx context.Context, _, image string) error {
	return p.post(ctx, "route", Instance{Region: "all", Image: image})
}

func (p remotePlatform) post(ctx context.Context, action string, i Instance) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("%s/%s/%s/%s", p.url, i.Image, action, i.Region), nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusBadRequest:
		return errRejected
	}
	return errors.New(response.Status)
}

// processes runs the handlers and a real server, on ports and data that survive a kill.
type processes struct {
	client                      *ingress.Client
	handlersURL, adminURL, data string
	env                         []string
	running                     []*exec.Cmd
}

func startProcesses(t *testing.T, regionsURL string) *processes {
	const host = "http://127.0.0.1:"
	ports := freePorts(t, 3)
	client, err := ingress.New(host+ports[1], ingress.Admin(host+ports[2]))
	must(t, err)
	p := &processes{client: client, handlersURL: host + ports[0], adminURL: host + ports[2], data: t.TempDir()}
	p.env = append(os.Environ(), "TEST_REGIONS_URL="+regionsURL, "PORT="+ports[0],
		"HOLDFAST_INGRESS_PORT="+ports[1], "HOLDFAST_ADMIN_PORT="+ports[2])
	t.Cleanup(p.kill)
	p.start(t)
	return p
}

func (p *processes) start(t *testing.T) {
	run := func(readyURL, name string, args ...string) {
		cmd := exec.Command(name, args...)
		cmd.Env, cmd.Stderr = p.env, os.Stderr
		must(t, cmd.Start())
		p.running = append(p.running, cmd)
		until(t, func() bool { return get(readyURL, nil) })
	}
	run(p.handlersURL+"/health", os.Args[0])
	run(p.adminURL+"/services/deploy", cmp.Or(os.Getenv("HOLDFAST_BIN"), "holdfast"), "serve", "--data", p.data, "--service-url", p.handlersURL)
}

// kill sends SIGKILL.
func (p *processes) kill() {
	for _, cmd := range p.running {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	p.running = nil
}

func (p *processes) countStartedRegions(t *testing.T) int {
	return p.countRegionCalls(t, "handler=start&result=success")
}

func (p *processes) countRegionCalls(t *testing.T, filter string) int {
	var list struct{ Items []json.RawMessage }
	if !get(p.adminURL+"/invocations?service=region&"+filter, &list) {
		t.Fatal("cannot list the invocations")
	}
	return len(list.Items)
}

func get(url string, result any) bool {
	response, err := http.Get(url)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK && (result == nil || json.NewDecoder(response.Body).Decode(result) == nil)
}

func freePorts(t *testing.T, count int) (ports []string) {
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer listener.Close()
		ports = append(ports, fmt.Sprint(listener.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

// hangLimit only turns a hang into a failure that still stops the processes.
const hangLimit = time.Minute

func until(t *testing.T, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(hangLimit); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the condition never became true")
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
