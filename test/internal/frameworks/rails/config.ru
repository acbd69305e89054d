# A login with Ruby on Rails.
require 'active_support/all'
require 'action_controller/railtie'

class App < Rails::Application
  config.secret_key_base = 'of the tests'
  config.eager_load = false
  config.hosts.clear
  config.logger = Logger.new($stderr, level: :warn)

  agent = { url: 'redis://127.0.0.1:6379', read_timeout: 12, reconnect_attempts: 0 }
  fail_page = ->(exception:, **) { raise Exception, exception.message }
  sessions = ActiveSupport::Cache.lookup_store(:redis_cache_store, **agent, error_handler: fail_page)
  config.session_store :cache_store, cache: sessions, expire_after: 1.day
  config.cache_store = :redis_cache_store, { **agent, namespace: 'cache' }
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
end

App.initialize!
App.routes.draw do
  post '/' => 'home#login'
  get '/' => 'home#show'
  post '/logout' => 'home#logout'
  post '/unset' => 'home#unset'
  get '/cached' => 'home#cached'
  get '/clear' => 'home#clear'
end
run App
