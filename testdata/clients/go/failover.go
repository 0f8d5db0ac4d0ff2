// The parts of go-redis, rueidis and redigo in TestSentinelFailover and TestLibraries: see sentinel_apps_test.go.
//
// usage: failover go-redis|rueidis|redigo SETTINGS
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

type settings struct {
	Rows [1]struct {
		Mode  string
		Keys  []string
		Nodes []struct {
			Host string
			Port int
		}
	}
	Username, Password, CA string
	Pause                  int
}

func (s settings) key(n int) string { return s.Rows[0].Keys[n%len(s.Rows[0].Keys)] }

func (s settings) addrs() (addrs []string) {
	for _, each := range s.Rows[0].Nodes {
		addrs = append(addrs, net.JoinHostPort(each.Host, strconv.Itoa(each.Port)))
	}
	return addrs
}

func (s settings) tlsConfig() *tls.Config {
	if s.CA == "" {
		return nil
	}
	pem, err := os.ReadFile(s.CA)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots}
}

func connectGoRedis(s settings) redis.Cmdable {
	switch s.Rows[0].Mode {
	case "plain":
		return redis.NewClient(&redis.Options{Addr: s.addrs()[0]})
	case "cluster":
		return redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: s.addrs(), ClusterStateReloadInterval: time.Second, MinRetryBackoff: 500 * time.Millisecond,
			ReadTimeout: time.Second, DialTimeout: 500 * time.Millisecond, DialerRetries: 1,
		})
	}
	// DialTimeout also has to cover the questions to Sentinels, so it cannot be this short.
	dialer := &net.Dialer{Timeout: 500 * time.Millisecond}
	dial := dialer.DialContext
	if config := s.tlsConfig(); config != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: s.addrs(),
		Username: s.Username, Password: s.Password,
		Dialer: dial, ReadTimeout: 750 * time.Millisecond, MaxRetries: -1, DialerRetries: 1,
	})
}

func openGoRedis(ctx context.Context, s settings) func(n int) error {
	r := connectGoRedis(s)
	return func(n int) error { return r.SAdd(ctx, s.key(n), n).Err() }
}

func openRueidis(ctx context.Context, s settings) func(n int) error {
	dialer := net.Dialer{Timeout: 500 * time.Millisecond, KeepAlive: 500 * time.Millisecond}
	options := rueidis.ClientOption{
		InitAddress: s.addrs(),
		Sentinel:    rueidis.SentinelOption{MasterSet: "mymaster", Dialer: dialer, TLSConfig: s.tlsConfig()},
		Username:    s.Username, Password: s.Password, TLSConfig: s.tlsConfig(),
		Dialer: dialer, ConnWriteTimeout: time.Second,
	}
	if s.Rows[0].Mode != "Sentinel" {
		options = rueidis.ClientOption{InitAddress: s.addrs()}
	}
	r, err := rueidis.NewClient(options)
	if err != nil {
		log.Fatal(err)
	}
	return func(n int) error {
		return r.Do(ctx, r.B().Sadd().Key(s.key(n)).Member(strconv.Itoa(n)).Build()).Error()
	}
}

func openRedigo(_ context.Context, s settings) func(n int) error {
	pool := &redigo.Pool{MaxIdle: 1, Dial: func() (redigo.Conn, error) { return redigo.Dial("tcp", s.addrs()[0]) }}
	return func(n int) error {
		conn := pool.Get()
		defer conn.Close()
		_, err := conn.Do("SADD", s.key(n), n)
		return err
	}
}

func main() {
	var s settings
	if err := json.Unmarshal([]byte(os.Args[2]), &s); err != nil {
		log.Fatal(err)
	}
	open := openGoRedis
	switch os.Args[1] {
	case "rueidis":
		open = openRueidis
	case "redigo":
		open = openRedigo
	}
	write := open(context.Background(), s)
	for n := 0; ; n++ {
		if err := write(n); err != nil {
			fmt.Println("failed", err)
		} else {
			fmt.Println("acked", n)
		}
		time.Sleep(time.Duration(s.Pause) * time.Millisecond)
	}
}
