# See TestSentinelClients.
require "redis"

password = ENV["PASSWORD"]
sentinels = ENV["NODES"].split(",").map do |node|
  host, port = node.split(":")
  { host: host, port: port.to_i, password: password }
end
client = Redis.new(url: "redis://mymaster", sentinels: sentinels, role: :master, password: password, timeout: 2)
$stdout.sync = true
loop do
  begin
    puts "ok #{client.incr(ENV["KEY"])}"
  rescue => err
    puts "error #{err.class} #{err.message}"
  end
  sleep 0.005
end
