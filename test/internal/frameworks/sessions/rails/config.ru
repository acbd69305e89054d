# Devise, with the session store that $STORE names.
require 'active_support/all'
require 'active_model'
require 'action_controller/railtie'
require 'devise'
require 'net/http'
require 'redis-actionpack' if ENV.fetch('STORE') == 'redis_store'

class App < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.action_controller.allow_forgery_protection = false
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

  # Devise puts its start into the session. Checking a password against it would need bcrypt, which is compiled.
  def encrypted_password
    "$2a$04$#{'x' * 53}"
  end
end

App.initialize!

class HomeController < ActionController::Base
  GUID = 'devise_masquerade_masquerading_resource_guid'.freeze

  def login
    user = User.get(params[:user].to_i)
    return head :unauthorized unless params[:password] == 'secret'

    params[:way] == 'keep' ? bypass_sign_in(user) : sign_in(user)
    render plain: 'welcome'
  end

  def show
    return render plain: 'please log in' unless user_signed_in?

    pause
    session[:visits] = session[:visits].to_i + 1
    render plain: "#{current_user.id} #{session[:visits]}"
  end

  def page
    render plain: [current_user&.id, session[:cart], session.delete(:message)].join(';')
  end

  def note
    before = session[:cart]
    pause
    session[params[:name]] = "#{before if params[:name] == 'cart'}#{params[:word]}"
    render plain: 'noted'
  end

  def switch
    bypass_sign_in User.get(params[:user].to_i)
    render plain: 'switched'
  end

  # The usual way is that of devise_masquerade with its session storage: it signs the other user in, and stores the first under a
  # name with a random part. With pretender, Devise's user stays, and a second entry overrides it.
  def impersonate
    owner = current_user
    other = User.get(params[:user].to_i)
    pause
    if params[:way] == 'pretender'
      session[:impersonated_user_id] = other.id
    else
      session[GUID] = SecureRandom.uuid
      session[owner_entry(other)] = owner.id
      change_user(other)
    end
    render plain: 'switched'
  end

  def stop_impersonating
    return head :forbidden unless user_signed_in?

    pause
    if params[:way] == 'pretender'
      session.delete(:impersonated_user_id)
    else
      change_user(User.get(session.fetch(owner_entry(current_user))))
      session.delete(GUID) # the gem leaves the owner's entry
    end
    render plain: 'switched'
  end

  def renew
    return head :forbidden unless user_signed_in?

    pause
    request.session_options[:renew] = true
    render plain: 'renewed'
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

  private

  def current_user
    user = super
    user && session[:impersonated_user_id] ? User.get(session[:impersonated_user_id]) : user
  end

  def owner_entry(other)
    "devise_masquerade_user_#{other.id}_#{session[GUID]}"
  end

  def change_user(user)
    sign_out(:user)
    sign_in(user)
  end

  def pause
    Net::HTTP.get(URI(ENV.fetch('GATE'))) if params[:slow]
  end
end

run App
