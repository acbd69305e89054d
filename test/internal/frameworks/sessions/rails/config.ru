# Devise, with the session store that $STORE names.
require 'active_support/all'
require 'active_model'
require 'action_controller/railtie'
require 'devise'
require 'net/http'
require 'redis-actionpack'

class App < Rails::Application
  config.root = ENV.fetch('TMPDIR')
  config.paths['config/routes.rb'] = File.expand_path('routes.rb')
  config.secret_key_base = 'of the tests'
  config.eager_load = false
  config.cache_classes = true
  config.hosts.clear
  config.logger = Logger.new($stderr)
  config.log_level = :warn
  config.middleware.delete ActionDispatch::ShowExceptions

  url = "redis://127.0.0.1:#{ENV.fetch('REDIS_PORT')}"
  namespace = ENV.fetch('KEY_PREFIX', nil)
  config.cache_store = :redis_cache_store, { url: url, read_timeout: 12, namespace: namespace }
  config.session_store ENV.fetch('STORE').to_sym, expire_after: 1.day, servers: [{ url: url, namespace: namespace }.compact]
end

Devise.setup do |config|
  config.secret_key = 'of the tests'
  config.stretches = 4
end

# Any number is a user. The class is its own ORM adapter.
class User
  include ActiveModel::Model
  include ActiveModel::Validations::Callbacks
  extend Devise::Models
  define_model_callbacks :update
  devise :database_authenticatable

  attr_accessor :id

  def self.to_adapter
    self
  end

  def self.get(key)
    new(id: Array(key).first)
  end

  def encrypted_password
    @@digest ||= password_digest('secret')
  end
end

App.initialize!

class HomeController < ActionController::Base
  def login
    user = User.get(params[:user].to_i)
    return head :unauthorized unless user.valid_password?(params[:password])

    params[:way] == 'keep' ? bypass_sign_in(user) : sign_in(user)
    render plain: 'welcome'
  end

  def show
    return render plain: 'please log in' unless user_signed_in?

    Net::HTTP.get(URI(ENV.fetch('GATE'))) if params[:slow]
    session[:visits] = session[:visits].to_i + 1
    render plain: "#{current_user.id} #{session[:visits]}"
  end

  def page
    render plain: [current_user&.id, session[:cart], session.delete(:message)].join(';')
  end

  def note
    before = session[:cart]
    Net::HTTP.get(URI(ENV.fetch('GATE'))) if params[:slow]
    session[params[:name]] = "#{before if params[:name] == 'cart'}#{params[:word]}"
    render plain: 'noted'
  end

  def switch
    bypass_sign_in User.get(params[:user].to_i)
    render plain: 'switched'
  end

  def logout
    case params[:way]
    when 'unset' then sign_out(:user)
    when 'destroy' then reset_session
    else sign_out
    end
    session[:message] = params[:word] if params[:word].present?
    render plain: 'goodbye'
  end
end

run App
