# What workers of Sidekiq do, and with arguments: adds 100 jobs, and prints "half" and waits for a line before the second 50.
require "sidekiq"

class Note
  include Sidekiq::Worker

  def perform(number)
    File.write("done", "#{number}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  Sidekiq.configure_client { |config| config.redis = { url: ENV.fetch("REDIS_URL") } }
  $stdout.sync = true
  100.times do |number|
    if number == 50
      puts "half"
      $stdin.gets
    end
    begin
      Note.perform_async(number)
    rescue Redis::BaseError => error
      warn error.message
      sleep 0.1
      retry
    end
    sleep 0.02
  end
end
