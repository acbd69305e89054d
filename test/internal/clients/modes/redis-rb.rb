# See program in test/clients for the variables and the lines.
require "redis"

password = ENV["PASSWORD"]
nodes = ENV["NODES"].split(",").map do |node|
  host, port = node.split(":")
  { host: host, port: port.to_i, password: password }
end
client = case ENV["MODE"]
         when "plain" then Redis.new(nodes.first)
         when "sentinel" then Redis.new(url: "redis://#{ENV["MASTER"]}", sentinels: nodes, role: :master, password: password, timeout: 2)
         when "replica" then Redis.new(url: "redis://#{ENV["MASTER"]}", sentinels: nodes, role: :slave, password: password)
         end
$stdout.sync = true
$stdin.each_line do |line|
  puts "ok #{client.public_send(*line.split)}"
rescue => err
  puts "error #{err.class} #{err.message}"
end
