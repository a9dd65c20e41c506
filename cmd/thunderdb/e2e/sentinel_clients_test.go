package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// sentinelClientVar makes the test binary run as a client, which lets it run in a network namespace.
const sentinelClientVar = "E2E_SENTINEL_CLIENT"

// jobWriter stores the name of a job.
type jobWriter func(job string) error

func sentinelAddrs(port string) (addrs []string) {
	for host := range strings.FieldsSeq(os.Getenv("SENTINELS")) {
		addrs = append(addrs, host+":"+port)
	}
	return addrs
}

func newFailoverClient(port string) *redis.Client {
	token := os.Getenv("TOKEN")
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: sentinelAddrs(port), Password: token, SentinelPassword: token,
		DialTimeout: time.Second, ReadTimeout: 500 * time.Millisecond, MaxRetries: -1,
	})
}

func asynqJobWriter() jobWriter {
	db := newFailoverClient("6379")
	work := func(_ context.Context, task *asynq.Task) error { return recordJob("LEDGER", task.Type()) }
	if err := asynq.NewServerFromRedisClient(db, asynq.Config{}).Start(asynq.HandlerFunc(work)); err != nil {
		panic(err)
	}
	producer := asynq.NewClientFromRedisClient(db)
	return func(job string) error {
		_, err := producer.Enqueue(asynq.NewTask(job, nil), asynq.Queue("held"), asynq.TaskID(job))
		if err == nil {
			_, err = producer.Enqueue(asynq.NewTask(job, nil))
		}
		return err
	}
}

func rueidisSentinelJobWriter() jobWriter {
	dialer := net.Dialer{Timeout: time.Second, KeepAlive: time.Second}
	return rueidisJobWriter(rueidis.ClientOption{
		InitAddress: sentinelAddrs("26379"), Dialer: dialer, ConnWriteTimeout: time.Second,
		Sentinel: rueidis.SentinelOption{MasterSet: "mymaster", Password: sentinelToken, Dialer: dialer},
	})
}

// rueidisJobWriter connects on first use, because that can time out on a slow machine.
func rueidisJobWriter(options rueidis.ClientOption) jobWriter {
	options.Password = sentinelToken
	var db rueidis.Client
	return func(job string) error {
		if db == nil {
			connected, err := rueidis.NewClient(options)
			if err != nil {
				return err
			}
			db = connected
		}
		return db.Do(context.Background(), db.B().Set().Key("rueidis:"+job).Value("1").Build()).Error()
	}
}

// runSentinelClient does not return.
func runSentinelClient(library string) {
	write := newJobWriter(library)
	for n := 0; ; n++ {
		job := fmt.Sprint("job-", n)
		err := write(job)
		if err == nil {
			err = recordJob("ACKS", job)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, time.Now().Format(time.StampMilli), err)
		}
		time.Sleep(100 * time.Millisecond) // the rate of the load
	}
}

func recordJob(file, job string) error {
	out, err := os.OpenFile(os.Getenv(file), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer out.Close()
	_, err = fmt.Fprintln(out, job, time.Now().UnixMilli())
	return err
}
