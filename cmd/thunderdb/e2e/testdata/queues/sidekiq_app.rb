# A Sidekiq application; queues_test.go describes its input and output.
require "sidekiq"

class Job
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }
  ATTEMPTED = {}

  def perform(n, kind)
    if kind == "retried" && !ATTEMPTED[n]
      ATTEMPTED[n] = true
      raise "first attempt"
    end
    File.write(ENV.fetch("LEDGER"), "#{n}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  $stdin.each_line do |line|
    n, kind = line.split
    kind == "delayed" ? Job.perform_in(1, n, kind) : Job.perform_async(n, kind)
  end
  require "sidekiq/api"
  sleep 0.2 until File.foreach(ENV.fetch("LEDGER")).count >= Integer(ENV.fetch("JOBS"))
  stats = Sidekiq::Stats.new
  left = [stats.enqueued, stats.scheduled_size, stats.retry_size, stats.dead_size]
  abort "enqueued, scheduled, to retry, dead: #{left}" if left.any?(&:positive?)
  abort "the worker's heartbeat is missing" unless Sidekiq::ProcessSet.new.count == 1
  abort "INFO has no version" unless Sidekiq.redis_info["redis_version"]
end
