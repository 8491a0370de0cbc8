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
	"strings"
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
	ctx         = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func findLeader() string {
	for {
		for _, address := range strings.Split(*endpoints, ",") {
			connection := must(grpc.Dial(address, grpc.WithInsecure()))
			status := must(pb.NewMaintenanceClient(connection).Status(ctx, &pb.StatusRequest{}))
			connection.Close()
			if status.Leader == status.Header.MemberId {
				return address
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func register(client pb.KVClient, put *pb.PutRequest) {
	response := must(client.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{
			Key:         put.Key,
			Target:      pb.Compare_CREATE,
			Result:      pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 0},
		}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
	}))
	if !response.Succeeded {
		log.Fatalf("the key %s already exists", put.Key)
	}
}

// Returns the latencies, in microseconds, of the responses that arrive in the measurement.
func runCaller(id int, client pb.KVClient, lease int64, begin time.Time) (latencies []int) {
	value := []byte(strings.Repeat("v", *valueBytes))
	for n := 0; ; n++ {
		start := time.Now()
		key := fmt.Sprintf("%016x-%d-%d", lease, id, n)
		register(client, &pb.PutRequest{Key: []byte(key), Value: value, Lease: lease})
		now := time.Now()
		if now.Sub(begin) > *duration {
			return latencies
		}
		if now.After(begin) {
			latencies = append(latencies, int(now.Sub(start).Microseconds()))
		}
	}
}

func main() {
	flag.Parse()
	time.AfterFunc(*warmup+*duration+time.Minute, func() { log.Fatal("etcd does not respond") })
	leader := findLeader()
	var clients []pb.KVClient
	var leases []int64
	for i := 0; i < *connections; i++ {
		connection := must(grpc.Dial(leader, grpc.WithInsecure()))
		// The lease outlasts the run, so that no sample pays for deleting keys.
		request := &pb.LeaseGrantRequest{TTL: 86400}
		leases = append(leases, must(pb.NewLeaseClient(connection).LeaseGrant(ctx, request)).ID)
		clients = append(clients, pb.NewKVClient(connection))
	}
	begin := time.Now().Add(*warmup)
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
		"answered":   len(all),
		"elapsed_ms": duration.Milliseconds(),
		"per_second": float64(len(all)) / duration.Seconds(),
		"latency_us": map[string]int{"p50": all[len(all)/2], "p99": all[len(all)*99/100]},
		"errors":     map[string]int{},
	})
}
