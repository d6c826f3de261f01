// Usage: client go-redis|redigo PORT... As client.js.
package main

import (
	"bufio"
	"fmt"
	"os"

	"github.com/FZambia/sentinel"
	redigo "github.com/gomodule/redigo/redis"
	goredis "gopkg.in/redis.v5"
)

type setter func(key string) error

func withGoRedis(nodes []string) setter {
	client := goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: "dunlin", SentinelAddrs: nodes})
	return func(key string) error { return client.Set(key, 1, 0).Err() }
}

func withRedigo(nodes []string) setter {
	dial := func(address string) (redigo.Conn, error) { return redigo.Dial("tcp", address) }
	sentinels := sentinel.Sentinel{Addrs: nodes, MasterName: "dunlin", Dial: dial}
	return func(key string) error {
		address, err := sentinels.MasterAddr()
		if err != nil {
			return err
		}
		connection, err := dial(address)
		if err != nil {
			return err
		}
		defer connection.Close()
		if !sentinel.TestRole(connection, "master") {
			return fmt.Errorf("%s is not a master", address)
		}
		_, err = connection.Do("SET", key, 1)
		return err
	}
}

func main() {
	var nodes []string
	for _, port := range os.Args[2:] {
		nodes = append(nodes, "127.0.0.1:"+port)
	}
	libraries := map[string]func([]string) setter{"go-redis": withGoRedis, "redigo": withRedigo}
	set := libraries[os.Args[1]](nodes)
	for keys := bufio.NewScanner(os.Stdin); keys.Scan(); {
		if err := set(keys.Text()); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}
