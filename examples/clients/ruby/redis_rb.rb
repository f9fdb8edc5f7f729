# redis-rb in a failover: SET and GET in turn, each reported to REBOUND_CALLS.
require "json"
require "redis"

node = "redis://#{ENV.fetch("REBOUND_HOST")}:#{ENV.fetch("REBOUND_PORT")}"
sentinels = ENV.fetch("REBOUND_SENTINELS").split(",").map { |one| %i[host port].zip(one.split(":")).to_h }
servers = case ENV.fetch("REBOUND_MODE")
          when "cluster" then { cluster: [node] }
          when "sentinel" then { url: "redis://#{ENV.fetch("REBOUND_SERVICE")}", sentinels: sentinels }
          else { url: node }
          end
client = Redis.new(**servers, **JSON.parse(ENV.fetch("SETTINGS", "{}"), symbolize_names: true))
calls = File.open(ENV.fetch("REBOUND_CALLS", File::NULL), "a")
note = ->(**line) { calls.syswrite("#{JSON.generate(call: 1, **line)}\n") }
finish = Time.now + Float(ENV.fetch("REBOUND_SECONDS"))

(0..).each do |number|
  break if Time.now >= finish

  key = "key:#{number / 2}"
  note.call(kind: number.even? ? "write" : "read", key: key)
  begin
    reply = number.even? ? client.set(key, key) : client.get(key)
    abort "#{key} got the reply #{reply.inspect}" unless (number.even? ? ["OK"] : [key, nil]).include?(reply)
    note.call(ok: true)
  rescue StandardError => e
    note.call(error: "#{e.class}: #{e.message}")
  end
  sleep 0.01
end
