package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

// sentinelClientVar makes the test binary run as a client, which lets it run in a network namespace.
const sentinelClientVar = "E2E_SENTINEL_CLIENT"

// runSentinelClient does not return.
func runSentinelClient(library string) {
	var addrs []string
	for host := range strings.FieldsSeq(os.Getenv("SENTINELS")) {
		addrs = append(addrs, host+":6379")
	}
	token := os.Getenv("TOKEN")
	db := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: addrs, Password: token, SentinelPassword: token,
		DialTimeout: time.Second, ReadTimeout: 500 * time.Millisecond, MaxRetries: -1,
	})
	write := func(job string) error { return db.Set(context.Background(), "go:"+job, 1, 0).Err() }
	if library == "asynq" {
		producer := asynq.NewClientFromRedisClient(db)
		write = func(job string) error {
			_, err := producer.Enqueue(asynq.NewTask(job, nil), asynq.Queue("held"), asynq.TaskID(job))
			if err == nil {
				_, err = producer.Enqueue(asynq.NewTask(job, nil))
			}
			return err
		}
		work := func(_ context.Context, task *asynq.Task) error { return recordJob("LEDGER", task.Type()) }
		if err := asynq.NewServerFromRedisClient(db, asynq.Config{}).Start(asynq.HandlerFunc(work)); err != nil {
			panic(err)
		}
	}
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
