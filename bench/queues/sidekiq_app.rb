# A Sidekiq application; see queueProgram in queue_programs.go.
require "sidekiq"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN

class Job
  include Sidekiq::Worker
  LEDGER = File.open("ledger", "a")

  def perform
    LEDGER.syswrite(".")
  end
end

Job.perform_bulk([[]] * Integer(ENV.fetch("JOBS"))) if $PROGRAM_NAME == __FILE__
