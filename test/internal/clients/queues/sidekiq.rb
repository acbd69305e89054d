# Sidekiq: jobs that run at once, after a while, and a second time after an error. See program.js for what a
# program has to do. Sidekiq itself loses the job of a worker that dies, so none dies here.
require "sidekiq/cli"
require "sidekiq/api"

$stdout.sync = true
Redis.sadd_returns_boolean = false # as this Sidekiq expects
Redis.silence_deprecations = true
LOCK = Mutex.new
RUNS = Hash.new(0)
FAILED = {}

def failed(text)
  puts "error #{text.inspect}"
  exit! 1
end

class Letter
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(id, second_try)
    LOCK.synchronize do
      raise "try again" if second_try && !FAILED[id] && FAILED[id] = true
      RUNS[id] += 1
      puts "ok #{RUNS.size}"
    end
  end
end

# The connections of the pool go to all servers.
servers = ENV["SERVERS"].split(",")
Sidekiq.redis = ConnectionPool.new(size: 20) { Redis.new(url: "redis://#{LOCK.synchronize { servers.rotate!.first }}", timeout: 15, reconnect_attempts: 0) }
Sidekiq.logger.level = Logger::FATAL
Sidekiq.error_handlers << ->(err, _) { failed(err.full_message) unless err.message == "try again" }
Sidekiq.options.merge!(queues: ["default"], concurrency: 8, poll_interval_average: 1, identity: "letters")
launcher = Sidekiq::Launcher.new(Sidekiq.options)
launcher.run

def wait_for(jobs)
  patience = Time.now + 60
  until LOCK.synchronize { RUNS.size } == jobs || Time.now > patience
    Sidekiq::RetrySet.new.each(&:add_to_queue) # Sidekiq itself would wait for some more seconds
    sleep 0.2
  end
end

ended = Thread.new { $stdin.read }
pushed = 0
while ended.alive?
  10.times { |i| Letter.perform_async(pushed + i, i == 0) }
  Letter.perform_in(0.2, pushed + 10, false)
  wait_for(pushed += 11)
end
launcher.stop
wrong = (0...pushed).reject { |id| RUNS[id] == 1 }.map { |id| "#{id}: #{RUNS[id]} times" }
failed("of #{pushed} jobs, these were not done once: #{wrong.join(", ")}") if wrong.any?
left = [Sidekiq::Queue.new, Sidekiq::RetrySet.new, Sidekiq::ScheduledSet.new, Sidekiq::DeadSet.new].map(&:size)
failed("jobs are left: #{left}") if left.sum > 0
