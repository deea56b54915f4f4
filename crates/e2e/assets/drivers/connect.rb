require 'active_record'
require 'erb'
require 'json'
require 'mysql2'
require 'yaml'
require "#{ENV['SETTINGS']}/database"

if ARGV[0] == 'mysql2'
  puts Mysql2::Client.new(DATABASE).query(ENV['QUERY'], as: :array).first
else
  # Rails reads config/database.yml in this way.
  configuration = YAML.load(ERB.new('production: <%= JSON.generate(DATABASE) %>').result)
  ActiveRecord::Base.establish_connection(configuration['production'])
  puts ActiveRecord::Base.connection.select_value(ENV['QUERY'])
end
