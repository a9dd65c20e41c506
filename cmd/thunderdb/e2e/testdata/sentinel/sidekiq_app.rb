# A Sidekiq application; sentinel_test.go describes its input and output.
require "sidekiq"

token = ENV.fetch("TOKEN")
sentinels = ENV.fetch("SENTINELS").split.map { |host| {host: host, port: 26379, password: token} }
settings = {url: "redis://mymaster/0", password: token, sentinels: sentinels, network_timeout: 1}
Sidekiq.configure_server { |config| config.redis = settings }
Sidekiq.configure_client { |config| config.redis = settings }

def record(file, job)
  File.write(ENV.fetch(file), "#{job} #{(Time.now.to_f * 1000).to_i}\n", mode: "a")
end

class Job
  include Sidekiq::Worker

  def perform(name)
    record("LEDGER", name)
  end
end

if $PROGRAM_NAME == __FILE__
  (0..).each do |n|
    begin
      %w[held default].each { |queue| Job.set(queue: queue).perform_async("job-#{n}") }
      record("ACKS", "job-#{n}")
    rescue Redis::BaseError, Errno::ECONNRESET => e # redis-rb does not wrap a reset while it connects.
      warn e.inspect
    end
    sleep 0.1
  end
end
