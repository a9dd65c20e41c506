# Operations on Sidekiq's queues; queues_programs_long_test.go describes the arguments.
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true

class Job
  include Sidekiq::Worker

  def perform(n, kind)
    sleep 0.03 if kind == "busy"
    if kind == "slow" # Sidekiq returns it to the queue.
      File.write("#{ENV.fetch("LEDGER")}.held", "")
      sleep
    end
    File.write(ENV.fetch("LEDGER"), "#{n}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  operation, queue, kind, first, count = ARGV
  case operation
  when "add"
    (first.to_i...first.to_i + count.to_i).each_slice(1000) do |batch|
      jobs = {"class" => Job, "queue" => queue, "args" => batch.map { |n| [n, kind] }}
      jobs["at"] = Time.now.to_f + 1 if kind == "soon"
      jobs["at"] = batch.map { Time.now.to_f + 3600 * rand(2.0..26.0) } if kind == "later"
      Sidekiq::Client.push_bulk(jobs)
    end
  when "queued" then Sidekiq::Queue.new(queue).each { |job| puts job.args[0] }
  when "scheduled" then Sidekiq::ScheduledSet.new.each { |job| puts job.args[0] if job.queue == queue }
  when "empty" then Sidekiq::Queue.new(queue).clear
  end
end
