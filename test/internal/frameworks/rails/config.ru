# A login with Ruby on Rails. With $LOCAL_CACHE, its cache stays in its own memory.
require 'active_support/all'
require 'action_controller/railtie'

class App < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.action_controller.allow_forgery_protection = false
  config.secret_key_base = 'of the tests'
  config.eager_load = false
  config.hosts.clear
  config.logger = Logger.new($stderr, level: :warn)

  agent = { url: 'redis://127.0.0.1:6379', connect_timeout: 12, read_timeout: 12, write_timeout: 12, pool: { timeout: 60 } }
  sessions = ActiveSupport::Cache.lookup_store(:redis_cache_store, **agent, reconnect_attempts: 1)
  config.session_store :cache_store, cache: sessions

  config.cache_store = :memory_store
  unless ENV['LOCAL_CACHE']
    config.cache_store = :redis_cache_store, { **agent, namespace: 'cache', reconnect_attempts: 0 }
  end

  require 'raise_store_errors'
  sessions.extend(RaiseStoreErrors)
end

class HomeController < ActionController::Base
  def login
    reset_session
    session.update(user: params[:user], visits: 0)
    render plain: 'welcome'
  end

  def show
    return render plain: 'please log in' unless session[:user]

    session[:visits] += 1
    render plain: "#{session[:user]} #{session[:visits]}"
  end

  def logout
    reset_session
    render plain: 'goodbye'
  end

  def unset
    session.delete(:user)
    render plain: 'goodbye'
  end

  def cached
    render plain: Rails.cache.fetch('word') { params[:word] }
  end

  def clear
    Rails.cache.clear
    render plain: 'cleared'
  end

  def act
    text = run(params[:before])
    self.status = params[:status].to_i
    return self.response_body = text if params[:after].empty?

    self.response_body = Enumerator.new do |body|
      body << text
      body << run(params[:after])
    end
  end

  private

  def run(steps)
    steps.split(',').map { |name| step(name) }.join
  end

  def step(name)
    case name
    when 'read' then session[:note]
    when 'write' then session[:note] = "#{session[:note]}x"
    when 'cookie' then cookies[:theme] = 'dark'
    when 'large' then '.' * 300_000
    when 'redis' then raise Redis::CommandError, name
    else raise name
    end
  end
end

App.initialize!
App.routes.draw do
  post '/' => 'home#login'
  get '/' => 'home#show'
  post '/logout' => 'home#logout'
  post '/unset' => 'home#unset'
  get '/cached' => 'home#cached'
  get '/clear' => 'home#clear'
  get '/act' => 'home#act'
end
run App
