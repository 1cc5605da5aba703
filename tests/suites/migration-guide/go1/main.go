// Controls version 1 of the Go SDK, the last one that works with Nacos 1. It implements the part of the line protocol
// (tests/suites/sdk/README.md) that this suite uses.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"os"
	"sync"

	"github.com/nacos-group/nacos-sdk-go/clients"
	"github.com/nacos-group/nacos-sdk-go/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/common/constant"
	"github.com/nacos-group/nacos-sdk-go/vo"
)

type instance struct {
	IP   string `json:"ip"`
	Port uint64 `json:"port"`
}

type command struct {
	ID        int              `json:"id"`
	Op        string           `json:"op"`
	Domain    string           `json:"domain"`
	Servers   []netip.AddrPort `json:"servers"`
	Namespace string           `json:"namespace"`
	Username  string           `json:"username"`
	Password  string           `json:"password"`
	DataID    string           `json:"dataId"`
	Group     string           `json:"group"`
	Listener  string           `json:"listener"`
	Service   string           `json:"service"`
	Instance  instance         `json:"instance"`
}

var (
	configs  config_client.IConfigClient
	registry naming_client.INamingClient
	outLock  sync.Mutex
)

func main() {
	say(map[string]any{"event": "ready", "sdk": "nacos-sdk-go v1.1.6"})
	in := json.NewDecoder(os.Stdin)
	for {
		var c command
		err := in.Decode(&c)
		if errors.Is(err, io.EOF) || c.Op == "quit" {
			return
		}
		if err != nil {
			panic(err)
		}
		if ok, err := run(&c); err != nil {
			say(map[string]any{"id": c.ID, "error": err.Error()})
		} else {
			say(map[string]any{"id": c.ID, "ok": ok})
		}
	}
}

func run(c *command) (any, error) {
	switch c.Op {
	case "connect":
		return true, connect(c)
	case "get":
		return configs.GetConfig(vo.ConfigParam{DataId: c.DataID, Group: c.Group})
	case "listen":
		onChange := func(_, _, _, content string) {
			say(map[string]any{"event": "change", "listener": c.Listener, "content": content})
		}
		return true, configs.ListenConfig(vo.ConfigParam{DataId: c.DataID, Group: c.Group, OnChange: onChange})
	case "register":
		return registry.RegisterInstance(vo.RegisterInstanceParam{
			Ip: c.Instance.IP, Port: c.Instance.Port, ServiceName: c.Service, GroupName: c.Group,
			Weight: 1, Enable: true, Healthy: true, Ephemeral: true,
		})
	case "deregister":
		return registry.DeregisterInstance(vo.DeregisterInstanceParam{
			Ip: c.Instance.IP, Port: c.Instance.Port, ServiceName: c.Service, GroupName: c.Group, Ephemeral: true,
		})
	case "select":
		return selectHealthy(c)
	}
	return nil, errors.New("unsupported: " + c.Op)
}

func connect(c *command) (err error) {
	var servers []constant.ServerConfig
	for _, server := range c.Servers {
		servers = append(servers, *constant.NewServerConfig(server.Addr().String(), uint64(server.Port())))
	}
	config := constant.NewClientConfig(
		constant.WithNamespaceId(c.Namespace),
		constant.WithUsername(c.Username),
		constant.WithPassword(c.Password),
		constant.WithLogDir("log"),
		constant.WithCacheDir("cache"),
		// Without this setting the SDK does not report that the last instance was removed.
		constant.WithUpdateCacheWhenEmpty(true),
	)
	param := vo.NacosClientParam{ClientConfig: config, ServerConfigs: servers}
	if c.Domain == "naming" {
		registry, err = clients.NewNamingClient(param)
	} else {
		configs, err = clients.NewConfigClient(param)
	}
	return err
}

func selectHealthy(c *command) ([]instance, error) {
	hosts, err := registry.SelectInstances(vo.SelectInstancesParam{
		ServiceName: c.Service, GroupName: c.Group, HealthyOnly: true,
	})
	found := []instance{}
	if err != nil && err.Error() == "instance list is empty!" {
		return found, nil
	}
	for _, host := range hosts {
		found = append(found, instance{IP: host.Ip, Port: host.Port})
	}
	return found, err
}

func say(line map[string]any) {
	outLock.Lock()
	defer outLock.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		panic(err)
	}
}
