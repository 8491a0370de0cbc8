// Registers names at an etcd leader over gRPC, and prints the result as loadgen does.
// A registration is a transaction that creates a key with a lease if the key is absent.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

var (
	endpoints   = flag.String("endpoints", "", "client addresses of all nodes")
	callers     = flag.Int("callers", 1, "requests in flight, over all connections")
	connections = flag.Int("connections", 1, "connections, each with its own lease")
	valueBytes  = flag.Int("value_bytes", 64, "size of each value")
	warmup      = flag.Duration("warmup", 0, "load before the measurement")
	duration    = flag.Duration("duration", time.Second, "length of the measurement")
	rate        = flag.Float64("rate", 0, "scheduled requests per second; 0 is a closed loop")
	updateKeys  = flag.Int("update_keys", 0, "read and rewrite this many keys instead of registering")
	signal      = flag.Int("signal", 0, "send this to the leader, and measure the pause at a follower")
	pids        = flag.String("pids", "", "process IDs in the order of the endpoints")
	ctx         = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func findLeader() int {
	for {
		for index, address := range strings.Split(*endpoints, ",") {
			connection := must(grpc.Dial(address, grpc.WithInsecure()))
			status := must(pb.NewMaintenanceClient(connection).Status(ctx, &pb.StatusRequest{}))
			connection.Close()
			if status.Leader == status.Header.MemberId {
				return index
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// Puts the key if it was last written at this revision, which is 0 for an absent key.
func putIf(ctx context.Context, client pb.KVClient, put *pb.PutRequest, revision int64) error {
	response, err := client.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{
			Key:         put.Key,
			Target:      pb.Compare_MOD,
			Result:      pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_ModRevision{ModRevision: revision},
		}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
	})
	if err == nil && !response.Succeeded {
		log.Fatalf("the key %s has changed", put.Key)
	}
	return err
}

func request(id, n int, client pb.KVClient, lease int64, value []byte) error {
	if *updateKeys > 0 {
		own := (*updateKeys + *callers - 1) / *callers
		put := &pb.PutRequest{Key: []byte(fmt.Sprintf("actor-%d-%d", id, n%own)), Value: value}
		revision := int64(0)
		for _, stored := range must(client.Range(ctx, &pb.RangeRequest{Key: put.Key})).Kvs {
			put.Value, revision = stored.Value, stored.ModRevision
		}
		put.Value[0]++
		return putIf(ctx, client, put, revision)
	}
	attempt := ctx
	if *signal != 0 {
		// A follower drops what it has forwarded to a failed leader. A short timeout favors etcd.
		limited, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		attempt = limited
	}
	key := fmt.Sprintf("%016x-%d-%d", lease, id, n)
	return putIf(attempt, client, &pb.PutRequest{Key: []byte(key), Value: value, Lease: lease}, 0)
}

// Returns the latencies, in microseconds, of the responses that arrive in the measurement.
// A latency includes failed attempts, and any wait after the scheduled start.
func runCaller(id int, client pb.KVClient, lease int64, begin time.Time) (latencies []int) {
	value := []byte(strings.Repeat("v", *valueBytes))
	start := time.Now()
	for n := 0; ; n++ {
		if *rate > 0 {
			seconds := float64(n**callers+id) / *rate
			start = begin.Add(time.Duration(seconds*float64(time.Second)) - *warmup)
			time.Sleep(time.Until(start))
		}
		if err := request(id, n, client, lease, value); err != nil {
			if *signal == 0 {
				log.Fatal(err)
			}
			continue
		}
		now := time.Now()
		ended := now.Sub(begin) > *duration
		// A pause that lasts beyond the end must not disappear.
		if now.After(begin) && (!ended || *rate > 0 || *signal != 0) {
			latencies = append(latencies, int(now.Sub(start).Microseconds()))
		}
		if ended {
			return latencies
		}
		start = now
	}
}

func main() {
	flag.Parse()
	time.AfterFunc(*warmup+*duration+time.Minute, func() { log.Fatal("etcd does not respond") })
	leader := findLeader()
	addresses := strings.Split(*endpoints, ",")
	address := addresses[leader]
	if *signal != 0 {
		address = addresses[(leader+1)%len(addresses)]
	}
	var clients []pb.KVClient
	var leases []int64
	for i := 0; i < *connections; i++ {
		connection := must(grpc.Dial(address, grpc.WithInsecure()))
		// The lease outlasts the run, so that no sample pays for deleting keys.
		grant := &pb.LeaseGrantRequest{TTL: 86400}
		leases = append(leases, must(pb.NewLeaseClient(connection).LeaseGrant(ctx, grant)).ID)
		clients = append(clients, pb.NewKVClient(connection))
	}
	if *updateKeys > 0 {
		// RaRegistry keeps no old versions either. An empty etcd refuses this.
		latest := must(clients[0].Range(ctx, &pb.RangeRequest{Key: []byte("actor")})).Header
		clients[0].Compact(ctx, &pb.CompactionRequest{Revision: latest.Revision, Physical: true})
	}
	begin := time.Now().Add(*warmup)
	if *signal != 0 {
		pid := must(strconv.Atoi(strings.Split(*pids, ",")[leader]))
		time.AfterFunc(*warmup, func() { syscall.Kill(pid, syscall.Signal(*signal)) })
	}
	results := make(chan []int)
	for i := 0; i < *callers; i++ {
		go func(id int) {
			results <- runCaller(id, clients[id%len(clients)], leases[id%len(leases)], begin)
		}(i)
	}
	var all []int
	for i := 0; i < *callers; i++ {
		all = append(all, <-results...)
	}
	if len(all) == 0 {
		log.Fatal("no response arrived during the measurement; raise --seconds")
	}
	sort.Ints(all)
	json.NewEncoder(os.Stdout).Encode(map[string]any{
		"answered":      len(all),
		"begin_unix_ms": begin.UnixMilli(),
		"elapsed_ms":    duration.Milliseconds(),
		"per_second":    float64(len(all)) / duration.Seconds(),
		"latency_us":    map[string]int{"p50": all[len(all)/2], "p99": all[len(all)*99/100]},
		"gap_us":        all[len(all)-1],
		"errors":        map[string]int{},
	})
}
