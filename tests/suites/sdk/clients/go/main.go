// Controls the Go SDK by the line protocol of tests/suites/sdk (see README.md there).
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
)

type command struct {
	ID        int      `json:"id"`
	Op        string   `json:"op"`
	Client    string   `json:"client"`
	Servers   []string `json:"servers"`
	Endpoint  string   `json:"endpoint"`
	Namespace string   `json:"namespace"`
	Username  string   `json:"username"`
	Password  string   `json:"password"`
	CA        string   `json:"ca"`
	TimeoutMs uint64   `json:"timeoutMs"`
	DataID    string   `json:"dataId"`
	Group     string   `json:"group"`
	Content   string   `json:"content"`
	Type      string   `json:"type"`
	Md5       string   `json:"md5"`
	Ips       string   `json:"ips"`
	Tag       string   `json:"tag"`
	Listener  string   `json:"listener"`

	Domain    string     `json:"domain"`
	Service   string     `json:"service"`
	Instance  instance   `json:"instance"`
	Instances []instance `json:"instances"`
	Clusters  []string   `json:"clusters"`
	Healthy   bool       `json:"healthy"`
	Count     int        `json:"count"`
	PageNo    uint32     `json:"pageNo"`
	PageSize  uint32     `json:"pageSize"`
}

var (
	mutex   sync.Mutex
	found   = map[string]config_client.IConfigClient{}
	out     = bufio.NewWriter(os.Stdout)
	outLock sync.Mutex
)

func main() {
	say(map[string]any{"event": "ready", "sdk": "nacos-sdk-go v2.3.5"})
	in := bufio.NewReaderSize(os.Stdin, 1<<20)
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		var c command
		if err := json.Unmarshal([]byte(line), &c); err != nil {
			panic(err)
		}
		if c.Op == "quit" {
			return
		}
		go func() {
			ok, err := run(&c)
			if err != nil {
				say(map[string]any{"id": c.ID, "error": err.Error()})
				return
			}
			say(map[string]any{"id": c.ID, "ok": ok})
		}()
	}
}

// The SDK keeps its clients in a global map, and closing one writes to that map without a lock. Go ends a program that
// accesses a map during a write, so a client is closed while no other is created or closed.
var lifecycle sync.RWMutex

func closeClient(client interface{ CloseClient() }) {
	lifecycle.Lock()
	defer lifecycle.Unlock()
	client.CloseClient()
}

func run(c *command) (any, error) {
	if c.Op == "connect" {
		lifecycle.RLock()
		defer lifecycle.RUnlock()
	}
	if c.Op == "connect" && c.Domain == "naming" {
		return true, connectNaming(c)
	}
	if c.Op == "connect" {
		client, err := connect(c)
		if err != nil {
			return nil, err
		}
		mutex.Lock()
		found[c.Client] = client
		mutex.Unlock()
		return true, nil
	}
	mutex.Lock()
	client, registry := found[c.Client], registries[c.Client]
	mutex.Unlock()
	if registry != nil {
		return runNaming(registry, c)
	}
	if client == nil {
		return nil, errors.New("no such client")
	}
	param := vo.ConfigParam{
		DataId: c.DataID, Group: c.Group, Content: c.Content, Type: c.Type,
		CasMd5: c.Md5, BetaIps: c.Ips, Tag: c.Tag,
	}
	switch c.Op {
	case "get":
		waitForReadTurn(c.Group + "/" + c.DataID)
		content, err := client.GetConfig(param)
		if err != nil && strings.Contains(err.Error(), "config data not exist") {
			return nil, nil
		}
		if content == "" && err == nil {
			// This SDK returns "" if the config does not exist.
			return nil, nil
		}
		return content, err
	case "publish", "cas", "beta", "tag":
		return client.PublishConfig(param)
	case "remove":
		return client.DeleteConfig(param)
	case "listen":
		listener := c.Listener
		param.OnChange = func(_, _, _, content string) {
			say(map[string]any{"event": "change", "listener": listener, "content": content})
		}
		return true, client.ListenConfig(param)
	case "close":
		closeClient(client)
		return true, nil
	}
	return nil, errors.New("unsupported: " + c.Op)
}

func connect(c *command) (config_client.IConfigClient, error) {
	param, err := settings(c)
	if err != nil {
		return nil, err
	}
	return clients.NewConfigClient(*param)
}

func settings(c *command) (*vo.NacosClientParam, error) {
	scheme := "http"
	if c.CA != "" {
		scheme = "https"
	}
	var servers []constant.ServerConfig
	for _, server := range c.Servers {
		host, text, err := net.SplitHostPort(server)
		if err != nil {
			return nil, err
		}
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return nil, err
		}
		servers = append(servers, *constant.NewServerConfig(host, port, constant.WithScheme(scheme)))
	}
	scratch, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	timeout := c.TimeoutMs
	if timeout == 0 {
		timeout = 5000
	}
	config := constant.NewClientConfig(
		constant.WithNamespaceId(c.Namespace),
		constant.WithEndpoint(c.Endpoint),
		constant.WithUsername(c.Username),
		constant.WithPassword(c.Password),
		constant.WithTimeoutMs(timeout),
		constant.WithLogDir(filepath.Join(scratch, "log")),
		constant.WithCacheDir(filepath.Join(scratch, "cache", c.Client)),
		constant.WithLogLevel("debug"),
		// Without this setting the SDK does not report that the last instance was removed.
		constant.WithUpdateCacheWhenEmpty(true),
	)
	if c.CA != "" {
		config.TLSCfg = constant.TLSConfig{Enable: true, CaFile: c.CA}
		// Version 2.2 does not have this field.
		if err := json.Unmarshal([]byte(`{"Appointed": true}`), &config.TLSCfg); err != nil {
			return nil, err
		}
	}
	return &vo.NacosClientParam{ClientConfig: config, ServerConfigs: servers}, nil
}

func say(line map[string]any) {
	text, err := json.Marshal(line)
	if err != nil {
		panic(err)
	}
	outLock.Lock()
	defer outLock.Unlock()
	// This fails if the driver has already ended, which does not matter.
	_, _ = out.Write(append(text, '\n'))
	_ = out.Flush()
}

// The SDK allows five reads of a config per second, including those of listeners. Beyond that, it returns its snapshot.
const readInterval = 300 * time.Millisecond

var (
	nextReads     = map[string]time.Time{}
	nextReadsLock sync.Mutex
)

func waitForReadTurn(config string) {
	nextReadsLock.Lock()
	turn := time.Now()
	if next := nextReads[config]; next.After(turn) {
		turn = next
	}
	nextReads[config] = turn.Add(readInterval)
	nextReadsLock.Unlock()
	time.Sleep(time.Until(turn))
}
