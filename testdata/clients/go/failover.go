// The parts of go-redis and rueidis in TestSentinelFailover: see sentinel_test.go.
//
// usage: failover go-redis|rueidis SETTINGS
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

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

type settings struct {
	Sentinels []struct {
		Host string
		Port int
	}
	Username, Password, CA, Key string
}

func (s settings) addrs() (addrs []string) {
	for _, each := range s.Sentinels {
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

func openGoRedis(ctx context.Context, s settings) func(n int) error {
	// DialTimeout also has to cover the questions to Sentinels, so it cannot be this short.
	dialer := &net.Dialer{Timeout: 500 * time.Millisecond}
	dial := dialer.DialContext
	if config := s.tlsConfig(); config != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext
	}
	r := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: s.addrs(),
		Username: s.Username, Password: s.Password,
		Dialer: dial, ReadTimeout: 750 * time.Millisecond, MaxRetries: -1, DialerRetries: 1,
	})
	return func(n int) error { return r.SAdd(ctx, s.Key, n).Err() }
}

func openRueidis(ctx context.Context, s settings) func(n int) error {
	dialer := net.Dialer{Timeout: 500 * time.Millisecond, KeepAlive: 500 * time.Millisecond}
	r, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: s.addrs(),
		Sentinel:    rueidis.SentinelOption{MasterSet: "mymaster", Dialer: dialer, TLSConfig: s.tlsConfig()},
		Username:    s.Username, Password: s.Password, TLSConfig: s.tlsConfig(),
		Dialer: dialer, ConnWriteTimeout: time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}
	return func(n int) error {
		return r.Do(ctx, r.B().Sadd().Key(s.Key).Member(strconv.Itoa(n)).Build()).Error()
	}
}

func main() {
	var s settings
	if err := json.Unmarshal([]byte(os.Args[2]), &s); err != nil {
		log.Fatal(err)
	}
	open := openGoRedis
	if os.Args[1] == "rueidis" {
		open = openRueidis
	}
	write := open(context.Background(), s)
	for n := 0; ; n++ {
		if err := write(n); err != nil {
			fmt.Println("failed", err)
		} else {
			fmt.Println("acked", n)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
