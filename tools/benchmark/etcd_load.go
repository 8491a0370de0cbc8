// Registers names at an etcd leader over gRPC, and prints the result as loadgen does.
// A registration is a transaction that creates a key with a lease if the key is absent.
// With --fleet, it runs the commands of tools/acceptance/actors/services.cc instead.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"reflect"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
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
	readKeys    = flag.Int("read_keys", 0, "read this many keys linearizably instead of registering")
	follower    = flag.Bool("follower", false, "send the requests to a follower")
	signal      = flag.Int("signal", 0, "send this to the leader, and measure the pause at a follower")
	pids        = flag.String("pids", "", "process IDs in the order of the endpoints")
	fleet       = flag.Bool("fleet", false, "read fleet commands from standard input")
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

func readKey(n int) []byte { return []byte(fmt.Sprint("service-instance-", n)) }

func exists(client pb.KVClient, n int) bool {
	return len(must(client.Range(ctx, &pb.RangeRequest{Key: readKey(n)})).Kvs) == 1
}

func storeReadKeys(client pb.KVClient) {
	var puts []*pb.RequestOp
	for n := 0; n < *readKeys; n++ {
		put := &pb.PutRequest{Key: readKey(n), Value: []byte(strings.Repeat("v", *valueBytes))}
		puts = append(puts, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		if len(puts) == 128 || n == *readKeys-1 { // etcd's limit for a transaction
			must(client.Txn(ctx, &pb.TxnRequest{Success: puts}))
			puts = nil
		}
	}
}

func request(id, n int, client pb.KVClient, lease int64, value []byte) error {
	if *readKeys > 0 {
		if !exists(client, (n**callers+id)%*readKeys) {
			log.Fatal("a stored key is missing")
		}
		return nil
	}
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

const (
	instances    = 10 // as in fleet.py
	leaseSeconds = 10
)

// A client of the fleet, with its own connection, lease and watch.
type instance struct {
	connection *grpc.ClientConn
	life       context.Context
	stop       func()
	key        string
	lease      atomic.Int64
	value      atomic.Int64
	token      int64 // the first create revision of the key, or 0 once it was found lost
	mutex      sync.Mutex
	view       map[string]string
}

type service struct {
	prefix    string
	values    map[string]string // what every watch must show
	instances [instances]*instance
}

// Repeats a request until it succeeds or the instance stops.
func retry[Q, R any](in *instance,
	call func(context.Context, Q, ...grpc.CallOption) (*R, error), request func() Q) *R {
	for in.life.Err() == nil {
		attempt, cancel := context.WithTimeout(in.life, 2*time.Second)
		response, err := call(attempt, request())
		cancel()
		if err == nil {
			return response
		}
		time.Sleep(100 * time.Millisecond)
	}
	return new(R)
}

func (in *instance) put() int64 {
	return retry(in, pb.NewKVClient(in.connection).Put, func() *pb.PutRequest {
		value := []byte(fmt.Sprint(in.value.Load()))
		return &pb.PutRequest{Key: []byte(in.key), Value: value, Lease: in.lease.Load()}
	}).GetHeader().GetRevision()
}

func (in *instance) grant() {
	in.lease.Store(retry(in, pb.NewLeaseClient(in.connection).LeaseGrant,
		func() *pb.LeaseGrantRequest { return &pb.LeaseGrantRequest{TTL: leaseSeconds} }).ID)
}

func (in *instance) list(prefix string) *pb.RangeResponse {
	return retry(in, pb.NewKVClient(in.connection).Range, func() *pb.RangeRequest {
		return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~")}
	})
}

// Renews the lease. Like RaRegistry's library, it registers a lost name again.
func (in *instance) keepAlive() {
	time.Sleep(leaseSeconds * time.Second / 3)
	for ; in.life.Err() == nil; time.Sleep(100 * time.Millisecond) {
		stream, err := pb.NewLeaseClient(in.connection).LeaseKeepAlive(in.life)
		for ; err == nil; time.Sleep(leaseSeconds * time.Second / 3) {
			stream.Send(&pb.LeaseKeepAliveRequest{ID: in.lease.Load()}) // Recv reports errors.
			if response, err := stream.Recv(); err != nil {
				break
			} else if response.TTL <= 0 {
				in.grant()
				in.put()
			}
		}
	}
}

func (in *instance) watch(prefix string) {
	listed := in.list(prefix)
	in.mutex.Lock()
	for _, pair := range listed.Kvs {
		in.view[string(pair.Key)] = string(pair.Value)
	}
	in.mutex.Unlock()
	from := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~"),
		StartRevision: listed.GetHeader().GetRevision() + 1}
	for ; in.life.Err() == nil; time.Sleep(100 * time.Millisecond) {
		stream, err := pb.NewWatchClient(in.connection).Watch(in.life)
		if err != nil {
			continue
		}
		stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: from}})
		for response, err := stream.Recv(); err == nil; response, err = stream.Recv() {
			in.mutex.Lock()
			for _, event := range response.Events {
				in.view[string(event.Kv.Key)] = string(event.Kv.Value) // empty if deleted
				from.StartRevision = event.Kv.ModRevision + 1
			}
			in.mutex.Unlock()
		}
	}
}

func (in *instance) shows(values map[string]string) bool {
	in.mutex.Lock()
	defer in.mutex.Unlock()
	return reflect.DeepEqual(in.view, values)
}

// Stops the instance cleanly if it runs, and starts a new instance under its key.
func (s *service) start(index int, value int64) {
	if old := s.instances[index]; old != nil {
		old.stop()
		// If this fails, the new instance takes the key over from the old lease.
		revoke := &pb.LeaseRevokeRequest{ID: old.lease.Load()}
		pb.NewLeaseClient(old.connection).LeaseRevoke(ctx, revoke)
		old.connection.Close()
	}
	addresses := strings.Split(*endpoints, ",")
	// The clients are spread over the nodes, and use the next node if theirs is down.
	dial := func(attempt context.Context, _ string) (socket net.Conn, err error) {
		for n := range addresses {
			address := addresses[(int(value)+n)%len(addresses)]
			if socket, err = new(net.Dialer).DialContext(attempt, "tcp", address); err == nil {
				break
			}
		}
		return socket, err
	}
	in := &instance{key: fmt.Sprint(s.prefix, index), view: map[string]string{}}
	in.connection = must(grpc.Dial(addresses[0], grpc.WithInsecure(), grpc.WithContextDialer(dial),
		grpc.WithBackoffMaxDelay(time.Second), grpc.WithDefaultCallOptions(grpc.WaitForReady(true))))
	in.life, in.stop = context.WithCancel(ctx)
	in.value.Store(value)
	in.grant()
	go in.keepAlive()
	in.token = in.put()
	go in.watch(s.prefix)
	s.instances[index], s.values[in.key] = in, fmt.Sprint(value)
}

// Counts the instances that have newly lost their token.
func (s *service) lost() (count int) {
	tokens := map[string]int64{}
	for _, pair := range s.instances[0].list(s.prefix).Kvs {
		tokens[string(pair.Key)] = pair.CreateRevision
	}
	for _, in := range s.instances {
		// A repeated put has a later revision than the key that it created.
		if created, held := tokens[in.key]; in.token != 0 && (!held || created > in.token) {
			in.token = 0
			count++
		}
	}
	return count
}

func runFleet() {
	var services []*service
	var command string
	var value int64
	next := func() int64 { value++; return value }
	argument := func() (number int) { must(fmt.Scan(&number)); return number }
	for _, err := fmt.Scan(&command); err == nil; _, err = fmt.Scan(&command) {
		timeout := time.AfterFunc(2*time.Minute, func() { log.Fatal("etcd does not respond") })
		lost := 0
		switch command {
		case "join":
			for first, count := argument(), argument(); count > 0; first, count = first+1, count-1 {
				s := &service{prefix: fmt.Sprintf("fleet-%d/", first), values: map[string]string{}}
				services = append(services, s)
				for index := range s.instances {
					s.start(index, next())
				}
			}
		case "replace":
			index := argument()
			for _, s := range services {
				s.start(index, next())
			}
		case "change":
			for _, s := range services {
				in := s.instances[0]
				in.value.Store(next())
				s.values[in.key] = fmt.Sprint(value)
				go in.put()
			}
		case "lost":
			for _, s := range services {
				lost += s.lost()
			}
		default:
			log.Fatal("unknown command ", command)
		}
		for _, s := range services {
			for _, in := range s.instances {
				for !in.shows(s.values) {
					time.Sleep(2 * time.Millisecond)
				}
			}
		}
		timeout.Stop()
		fmt.Printf("{\"lost\":%d}\n", lost)
	}
}

func main() {
	flag.Parse()
	if *fleet {
		runFleet()
		return
	}
	time.AfterFunc(*warmup+*duration+time.Minute, func() { log.Fatal("etcd does not respond") })
	leader := findLeader()
	addresses := strings.Split(*endpoints, ",")
	address := addresses[leader]
	if *signal != 0 || *follower {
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
	if *readKeys > 0 && !exists(clients[0], *readKeys-1) {
		storeReadKeys(clients[0])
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
