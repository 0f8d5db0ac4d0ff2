# Prints how many seconds Sidekiq takes for so many empty jobs, with 25 threads that add them and 25 that run them.
# Usage: ruby throughput.rb HOST:PORT JOBS
require "sidekiq/cli"
require "timeout"

THREADS = 25
DONE = Thread::Queue.new

# The Sidekiq process requires this file again, as its application.
if $PROGRAM_NAME == __FILE__
  ENV["REDIS_URL"] = "redis://#{ARGV[0]}"
  ENV["JOBS"] = ARGV[1]
  exec "sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", THREADS.to_s, "--environment", "production"
end

class Mail
  include Sidekiq::Job

  def perform(number) = DONE << number
end

Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)

Sidekiq.configure_server do |config|
  config.logger.level = Logger::ERROR
  config.redis = { size: 2 * THREADS + 5 }
  config.on(:startup) do
    Thread.abort_on_exception = true
    Thread.new do
      jobs = (0...Integer(ENV["JOBS"])).to_a
      began = Time.now
      jobs.group_by { |n| n % THREADS }.each_value { |share| Thread.new { share.each { |n| Mail.perform_async(n) } } }
      done = Timeout.timeout(600) { jobs.map { DONE.pop } }
      raise "a job has run twice" unless done.sort == jobs

      puts Time.now - began
      $stdout.flush
      exit!(0) # an orderly end waits for each thread's blocking pop
    end
  end
end
