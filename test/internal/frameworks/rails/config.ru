# A login with Ruby on Rails.
require 'active_support/all'
require 'action_controller/railtie'

class App < Rails::Application
  config.secret_key_base = 'of the tests'
  config.eager_load = false
  config.hosts.clear
  config.logger = Logger.new($stderr, level: :warn)

  config.cache_store = :redis_cache_store, {
    url: 'redis://127.0.0.1:6379',
    read_timeout: 12,
    error_handler: ->(exception:, **) { raise exception },
  }
  config.session_store :cache_store, expire_after: 1.day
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
end

App.initialize!
App.routes.draw do
  post '/' => 'home#login'
  get '/' => 'home#show'
end
run App
