App.routes.draw do
  devise_for :users, skip: :all
  post '/' => 'home#login'
  get '/' => 'home#show'
  post '/logout' => 'home#logout'
end
